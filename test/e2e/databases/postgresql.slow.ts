/** The database cases on Debian's PostgreSQL. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
