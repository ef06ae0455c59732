/** The release to which simulated witnesses are upgraded: this code, announcing one more log version. */
import { LOG_ADDITIONS, type Release, releaseWith } from "../src/core/model/log/log-version.js";

export const NEXT_RELEASE: Release = releaseWith([...LOG_ADDITIONS, []]);
