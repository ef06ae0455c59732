/** The database cases on the newest PostgreSQL. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
