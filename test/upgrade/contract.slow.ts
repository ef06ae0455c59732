/** This package, packed and installed as users get it, offers everything that each release offered. */
import { testContract } from "./contract-tests.js";
import { installThis } from "./packages.js";
import { RELEASES } from "./released.js";

for (const release of Object.values(RELEASES)) testContract(release, () => installThis().root);
