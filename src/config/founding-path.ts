/** Where the commands that `init` prints leave the witnesses' file for an agent (src/agent/founding.ts). */
export function foundingPath(agent: string): string {
  return `/run/pointsman-agent-${agent}.founding.yaml`;
}
