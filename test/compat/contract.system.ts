/** This checkout offers everything that the recent releases offered, and the files that 0.2.0 promised. */
import { testContract, testModules } from "../upgrade/contract-tests.js";
import { THIS } from "../upgrade/packages.js";
import { RECENT, RELEASES } from "../upgrade/released.js";

for (const release of RECENT) testContract(release, () => THIS, 7);
// Moving a file can break this, so it must not wait for the slow tier.
testModules(RELEASES["0.2.0"], () => THIS);
