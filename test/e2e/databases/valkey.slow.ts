/** The database cases on Valkey. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
