/** This checkout offers everything that the latest release offered. */
import { testContract } from "../upgrade/contract-tests.js";
import { THIS } from "../upgrade/packages.js";
import { LATEST } from "../upgrade/released.js";

testContract(LATEST, () => THIS, 7);
