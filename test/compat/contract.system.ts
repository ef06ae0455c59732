/** This checkout offers everything that the previous release offered. */
import { testContract, testDocuments } from "../upgrade/contract-tests.js";
import { THIS } from "../upgrade/packages.js";
import { LATEST } from "../upgrade/released.js";

testContract(LATEST, () => THIS);
testDocuments(LATEST, () => THIS, 7);
