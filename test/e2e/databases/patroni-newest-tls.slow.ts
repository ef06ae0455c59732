/** Patroni with the newest PostgreSQL: TLS. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
