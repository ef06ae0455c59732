/** The abstract socket with which an agent claims its name (agent-name.ts). */

/** The size of `sun_path`. */
const PATH_BYTES = 108;

/** Node.js 20 pads a socket's name and later versions do not, so only a padded name is the same on all of them. */
export function pathOf(name: string): string {
  return `\0pointsman-agent/${name}`.slice(0, 100).padEnd(PATH_BYTES, "\0");
}

/** As /proc/net/unix shows it. */
export function listedName(name: string): string {
  return pathOf(name).replaceAll("\0", "@");
}
