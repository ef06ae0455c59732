/** Loaded before a test file that uses fast-check, which would otherwise take its seed from the clock. */
import fc from "fast-check";
import { TEST_SEED } from "../support/rotation.js";

fc.configureGlobal({ seed: TEST_SEED });
