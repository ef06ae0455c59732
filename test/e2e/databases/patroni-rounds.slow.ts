/** Patroni: random faults in a row. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
