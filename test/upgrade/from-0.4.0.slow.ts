/** Upgrades from release 0.4.0. */
import { RELEASES } from "./released.js";
import { upgradeTests } from "./upgrade-tests.js";

upgradeTests(RELEASES["0.4.0"]);
