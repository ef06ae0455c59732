/** Where the commands that start a new cluster leave the witnesses' file for an agent (src/agent/founding.ts). */
export function foundingPath(dataDir: string): string {
  return `${dataDir}/founding.yaml`;
}
