/** The database cases on Redis. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
