/** The metrics of databases. An old report gives no sample, so that a dead standby does not look up to date. */
import type { GroupReport } from "../../core/model/admin.js";
import type { DataFacts, SiteData } from "../../core/model/database/data.js";
import type { Family, Sample } from "../../io/metrics-text.js";
import { currentFacts } from "../../text/data.js";

export function dataFamilies(groups: readonly GroupReport[]): Family[] {
  const all = groups.flatMap(({ group, data }) => (data === undefined ? [] : [{ group: group.id, data }]));
  const bySite = (
    read: (site: SiteData, facts: DataFacts | null) => number | boolean | null | undefined,
  ): Sample[] =>
    all.flatMap(({ group, data }) =>
      data.sites.flatMap((one) => {
        const value = read(one, currentFacts(data, one));
        return value == null ? [] : [{ labels: { group, site: one.site }, value: Number(value) }];
      }),
    );
  const ofLoss = (field: "behindBytes" | "unseenMs" | "epoch", unit = 1): Sample[] =>
    all.flatMap(({ group, data }) => {
      const value = data.lastLoss?.[field];
      return value == null ? [] : [{ labels: { group }, value: value / unit }];
    });
  const gauge = (name: string, help: string, samples: Sample[]): Family => ({
    name: `pointsman_data_${name}`,
    help,
    type: "gauge",
    samples,
  });
  return [
    gauge(
      "behind_bytes",
      "How far a standby database is behind the primary's last known position; absent while its agent is silent.",
      bySite(({ behindBytes }, facts) => (facts?.role === "standby" ? behindBytes : null)),
    ),
    gauge(
      "streaming",
      "1 for a standby database that streams from another site; 0 for one that does not, whatever its lag.",
      bySite((_, facts) => (facts?.role === "standby" ? facts.following !== undefined : null)),
    ),
    gauge(
      "apply_delay_seconds",
      "Estimated time for a standby database to apply what it has received.",
      bySite((_, facts) => facts?.applyMs && facts.applyMs / 1000),
    ),
    gauge(
      "synced",
      "1 for a standby that every commit waits for; 0 at all sites while the primary writes alone.",
      bySite(({ isSynced }) => isSynced),
    ),
    gauge(
      "retained_bytes",
      "Log that the primary database keeps for the other sites.",
      bySite((_, facts) => facts?.retainedBytes),
    ),
    gauge(
      "rejoin_waiting",
      "1 while the site's database waits for your decision about writes that only it has.",
      bySite(({ facts }) => facts && facts.diverged?.isWaiting === true),
    ),
    gauge(
      "set_aside_transactions",
      "Transactions that a rejoin last found only at this site, until its next promotion; absent if uncounted.",
      bySite(({ facts }) => facts && (facts.diverged === undefined ? 0 : facts.diverged.transactions)),
    ),
    gauge(
      "last_loss_epoch",
      "Epoch of the latest switch that may have lost data; absent if none of the last 20 did.",
      ofLoss("epoch"),
    ),
    gauge(
      "last_loss_bytes",
      "The new site's last known lag in that switch; absent if unknown.",
      ofLoss("behindBytes"),
    ),
    gauge(
      "last_loss_seconds",
      "How long the old primary may have written unseen before that switch; absent if unknown.",
      ofLoss("unseenMs", 1000),
    ),
  ];
}
