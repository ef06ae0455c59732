/** What upgrade.system.ts does in the gate, for the releases that are too old for it. */
import { testOldClients } from "./old-clients.js";
import { RECENT, WITH_INIT } from "./released.js";

for (const release of WITH_INIT.filter((one) => !RECENT.includes(one))) testOldClients(release);
