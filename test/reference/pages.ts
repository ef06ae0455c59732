/** The generated pages of the manual. `npm run docs` writes them. */

import { codesPage } from "../../src/cli/codes/page.js";
import { commandsPage } from "./commands.js";
import { KEY_PAGES } from "./keys.js";
import { limitsPage } from "./limits.js";
import { metricsPage } from "./metrics.js";
import { rpcsPage } from "./rpcs.js";

/** Each page's generator, by its path from the repository root. */
export const PAGES: Record<string, () => string | Promise<string>> = {
  ...KEY_PAGES,
  "docs/reference/commands.md": commandsPage,
  "docs/reference/errors.md": codesPage,
  "docs/reference/limits.md": limitsPage,
  "docs/reference/metrics.md": metricsPage,
  "docs/reference/rpcs.md": rpcsPage,
};
