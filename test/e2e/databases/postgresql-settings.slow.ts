/** Debian's PostgreSQL: TLS, readers on the standby, and restarts for an upgrade. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
