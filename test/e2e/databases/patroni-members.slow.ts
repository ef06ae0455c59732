/** Patroni: first starts, hooks, and a site with two members. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
