/** The example alert rules, evaluated by Prometheus's own tool. */
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { skipWithout } from "../../support/programs.js";

const RULES = fileURLToPath(new URL("../../../../examples/prometheus/alerts.yaml", import.meta.url));

test("a group without a primary raises an alert unless it only observes", {
  skip: skipWithout("promtool"),
}, () => {
  const input = `
rule_files: [${JSON.stringify(RULES)}]
tests:
  - interval: 1m
    input_series:
      - { series: 'pointsman_group_primary{group="new",site="a"}', values: 0x5 }
      - { series: 'pointsman_group_observing{group="new"}', values: 1x5 }
      - { series: 'pointsman_group_primary{group="lost",site="a"}', values: 0x5 }
      - { series: 'pointsman_group_observing{group="lost"}', values: 0x5 }
    promql_expr_test:
      - expr: count by (group) (ALERTS{alertname="PointsmanNoPrimary",alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{group="lost"}', value: 1 }]
`;
  // Node's pipes are sockets, which cannot be opened by name.
  execFileSync("sh", ["-c", "cat | promtool test rules /dev/stdin"], { input });
});
