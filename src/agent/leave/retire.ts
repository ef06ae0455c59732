/** After the last group: nothing of the agent starts at boot any more, and nothing of `agent units` is left. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { AgentConfig } from "../../config/agent-file.js";
import { findPaths } from "../../io/wildcards.js";
import { AGENT_UNIT, FENCE_UNIT } from "../host/systemd/database-units.js";
import { needrestartPath } from "../host/systemd/install-units.js";
import { LEASE_TEMPLATE } from "../host/systemd/service-deadline.js";
import { hasSystemd, systemctl } from "../host/systemd/systemctl.js";
import { commit, disable, property, SYSTEMD_MS, UNITS } from "./boot-links.js";
import type { LeavePlan } from "./contract.js";
import { removeDropIns } from "./services.js";

export async function describeRetirement(isAgentUnit: boolean): Promise<Partial<LeavePlan>> {
  if (!isAgentUnit)
    return {
      warnings: [
        `${AGENT_UNIT} does not run this agent: afterwards, stop it and remove it from what starts it`,
      ],
    };
  const obstacles: string[] = [];
  for (const own of [AGENT_UNIT, FENCE_UNIT])
    for (const unit of await property(own, "RequiredBy,BoundBy,ConsistsOf"))
      if (unit !== AGENT_UNIT)
        obstacles.push(
          `${unit} depends on ${own}, and would not run without it: remove that line (\`systemctl cat ${unit}\` shows where), and run \`systemctl daemon-reload\``,
        );
  return { steps: [`stop and disable ${AGENT_UNIT} and ${FENCE_UNIT}`], obstacles };
}

/** The agent stops its own unit afterwards. */
export async function retire(config: AgentConfig, isAgentUnit: boolean): Promise<void> {
  rmSync(needrestartPath(config), { force: true });
  const template = join(UNITS, LEASE_TEMPLATE.name);
  if (!hasSystemd() || !(isAgentUnit || existsSync(template))) return;
  if (isAgentUnit) for (const unit of [FENCE_UNIT, AGENT_UNIT]) await disable(unit);
  removeDropIns(config, (file) => file.includes(`/${AGENT_UNIT}.d/`));
  // Another agent of this host may still use the template.
  if (findPaths(UNITS, "pointsman-lease@*.service.d/*.conf").length === 0) rmSync(template, { force: true });
  await commit();
  if (isAgentUnit) await systemctl(["stop", "--job-mode=ignore-dependencies", FENCE_UNIT], SYSTEMD_MS);
}
