/** Debian's PostgreSQL: first starts, faults with `loss: none`, and an administrator's mishaps. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
