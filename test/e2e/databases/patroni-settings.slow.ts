/** Patroni: TLS, readers, copies, slots, and restarts for an upgrade. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
