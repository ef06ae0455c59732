/** An agent's check of its open ports, in the test's namespace: one line of JSON for each line that it reads. */
import { createInterface } from "node:readline";
import { UnfencedCheck } from "../../../src/agent/listening/unfenced.js";
import { parseAgentConfig } from "../../../src/config/agent-file.js";

const read = parseAgentConfig(process.argv[2] ?? "", "agent.yaml");
if (read.kind === "refused") throw new Error(JSON.stringify(read.errors));
const check = new UnfencedCheck({ ...read.config, file: "/etc/pointsman/agent.yaml" });
for await (const _ of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await check.faults()));
