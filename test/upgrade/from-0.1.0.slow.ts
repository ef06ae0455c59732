/** Upgrades from release 0.1.0. */
import { RELEASES } from "./released.js";
import { upgradeTests } from "./upgrade-tests.js";

upgradeTests(RELEASES["0.1.0"]);
