/** A cluster of the latest release is upgraded, and its old clients go on working. */
import { testOldClients } from "./old-clients.js";
import { LATEST } from "./released.js";

testOldClients(LATEST);
