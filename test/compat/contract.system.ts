/** This checkout offers everything that the recent releases offered. */
import { testContract } from "../upgrade/contract-tests.js";
import { THIS } from "../upgrade/packages.js";
import { RECENT } from "../upgrade/released.js";

for (const release of RECENT) testContract(release, () => THIS, 7);
