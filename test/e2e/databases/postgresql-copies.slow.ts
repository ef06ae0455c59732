/** Debian's PostgreSQL: tablespaces, backups, slots, three sites and a large database. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
