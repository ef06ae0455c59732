/** MySQL: restores, full disks, TLS and its own cases. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
