/** This checkout offers everything that the latest release offered. */
import { testContract } from "./contract-tests.js";
import { THIS } from "./packages.js";
import { LATEST } from "./released.js";

testContract(LATEST, () => THIS, 7);
