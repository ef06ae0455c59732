/** The database cases on MySQL. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
