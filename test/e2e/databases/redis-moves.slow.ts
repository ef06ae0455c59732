/** Redis: first starts, switchovers, failovers and rejoins. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
