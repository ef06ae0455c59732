/**
 * This package, packed and installed as users get it, offers everything that the previous release offered, and starts
 * with the configuration files of every release.
 */
import { testContract, testDocuments } from "./contract-tests.js";
import { installThis } from "./packages.js";
import { LATEST, RELEASES } from "./released.js";

testContract(LATEST, () => installThis().root);
for (const release of Object.values(RELEASES)) testDocuments(release, () => installThis().root);
