/** Clusters of the recent releases are upgraded, and their old clients go on working. */
import { testOldClients } from "./old-clients.js";
import { RECENT } from "./released.js";

for (const release of RECENT) testOldClients(release);
