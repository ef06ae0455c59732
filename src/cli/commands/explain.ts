/**
 * `pointsman explain GROUP`: why a group stays or moves, and what would have to change.
 */
import type { Command } from "commander";
import type { AdminConnection } from "../../client/connection.js";
import type { Explanation, StatusReport } from "../../core/model/admin.js";
import { renderOutdated } from "../../text/leaderless.js";
import type { Cli } from "../../text/terminal.js";
import { renderExplanation } from "../render/explain.js";
import { ask, expectKind } from "../request/ask.js";
import { type ClientOptions, groupArgument, withClientOptions } from "../request/options.js";

interface ExplainResult {
  readonly explanation: Explanation;
  readonly status: StatusReport | null;
}

export function registerExplain(program: Command, cli: Cli): void {
  const command = program
    .command("explain")
    .description("explain why a group stays or moves, and what would change that")
    .addArgument(groupArgument())
    .option("-v, --verbose", "also show what each witness sees, and the last switch", false);
  withClientOptions(command).action(
    async (group: string, options: ClientOptions & { readonly verbose: boolean }) => {
      const { answer } = await ask(options, cli.note, async ({ request }, deadline) => {
        const response = await request({ kind: "explain", group }, deadline.leftMs);
        if (response.kind === "refused") return response;
        const { explanation } = expectKind(response, "explain");
        // The same witness's status adds the evidence behind each opinion; the explanation is valid without it.
        const status = options.json ? null : await statusOf(request, group, deadline.leftMs);
        return { explanation, status } satisfies ExplainResult;
      });
      const { explanation, status } = answer;
      if (options.json) return cli.json(explanation);
      if (status?.raft.outdated !== undefined) return cli.out(renderOutdated(status, cli.paint));
      cli.out(renderExplanation(explanation, status, cli.paint, options.verbose));
    },
  );
}

async function statusOf(
  request: AdminConnection["request"],
  group: string,
  timeoutMs: number,
): Promise<StatusReport | null> {
  const answer = await request(
    { kind: "status", linearizable: false, filter: { groups: [group] } },
    timeoutMs,
  ).catch(() => null);
  return answer?.kind === "status" ? answer.status : null;
}
