/** All mutants, in the order of the table. */

import { ACCESS } from "./catalogue/access.js";
import { BREAKDOWNS } from "./catalogue/breakdowns.js";
import { COLD_STANDBY } from "./catalogue/cold-standby.js";
import { CONFIG } from "./catalogue/config.js";
import { CONFIRMATION } from "./catalogue/confirmation.js";
import { DATA } from "./catalogue/data.js";
import { DATA_REPORTS } from "./catalogue/data-reports.js";
import { DATA_RESTORES } from "./catalogue/data-restores.js";
import { DATA_WAITS } from "./catalogue/data-waits.js";
import { DATA_WRITES } from "./catalogue/data-writes.js";
import { DECISIONS, DETECTION, PLANS } from "./catalogue/domain.js";
import { DRAIN } from "./catalogue/drain.js";
import { ELECTIONS } from "./catalogue/elections.js";
import { ESTIMATE } from "./catalogue/estimate.js";
import { FAILSAFE } from "./catalogue/failsafe.js";
import { GAPS } from "./catalogue/gaps.js";
import { HEARTBEATS_AND_WEIGHTS } from "./catalogue/heartbeats-and-weights.js";
import { HOLDS } from "./catalogue/holds.js";
import { LEAVE } from "./catalogue/leave.js";
import { LIVE_SERVICE } from "./catalogue/live-service.js";
import { MACHINES } from "./catalogue/machines.js";
import { MANY_GROUPS } from "./catalogue/many-groups.js";
import { MEMBERSHIP } from "./catalogue/membership.js";
import { MOVES } from "./catalogue/moves.js";
import { NEW_SITE } from "./catalogue/new-site.js";
import { NOTIFICATIONS } from "./catalogue/notifications.js";
import { OUTSIDERS } from "./catalogue/outsiders.js";
import { PATIENCE } from "./catalogue/patience.js";
import { PRESENT } from "./catalogue/present.js";
import { READINESS } from "./catalogue/readiness.js";
import { READS } from "./catalogue/reads.js";
import { REMOVED_GROUPS } from "./catalogue/removed-groups.js";
import { REPLICATION } from "./catalogue/replication.js";
import { SERVED } from "./catalogue/served.js";
import { SERVICES } from "./catalogue/services.js";
import { SHUTDOWN } from "./catalogue/shutdown.js";
import { SNAPSHOTS } from "./catalogue/snapshots.js";
import { STORAGE } from "./catalogue/storage.js";
import { TAKEOVER } from "./catalogue/takeover.js";
import { TICKETS } from "./catalogue/tickets.js";
import { TOGETHER } from "./catalogue/together.js";
import { UPGRADES } from "./catalogue/upgrades.js";
import type { Mutant } from "./mutant.js";

export const MUTANTS: readonly Mutant[] = [
  ...ELECTIONS,
  ...REPLICATION,
  ...MEMBERSHIP,
  ...SNAPSHOTS,
  ...READS,
  ...STORAGE,
  ...DETECTION,
  ...DECISIONS,
  ...PLANS,
  ...MOVES,
  ...NEW_SITE,
  ...DRAIN,
  ...SHUTDOWN,
  ...PATIENCE,
  ...COLD_STANDBY,
  ...READINESS,
  ...TICKETS,
  ...MACHINES,
  ...LEAVE,
  ...FAILSAFE,
  ...SERVICES,
  ...DATA,
  ...DATA_RESTORES,
  ...DATA_REPORTS,
  ...GAPS,
  ...DATA_WRITES,
  ...BREAKDOWNS,
  ...DATA_WAITS,
  ...REMOVED_GROUPS,
  ...LIVE_SERVICE,
  ...ESTIMATE,
  ...TAKEOVER,
  ...OUTSIDERS,
  ...UPGRADES,
  ...MANY_GROUPS,
  ...ACCESS,
  ...CONFIG,
  ...NOTIFICATIONS,
  ...PRESENT,
  ...SERVED,
  ...TOGETHER,
  ...CONFIRMATION,
  ...HEARTBEATS_AND_WEIGHTS,
  ...HOLDS,
];
