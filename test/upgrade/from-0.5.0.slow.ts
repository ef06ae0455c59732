/** Upgrades from release 0.5.0. */
import { RELEASES } from "./released.js";
import { upgradeTests } from "./upgrade-tests.js";

upgradeTests(RELEASES["0.5.0"]);
