/** The database cases on Patroni. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
