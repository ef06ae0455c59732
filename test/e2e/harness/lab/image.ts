/** The lab's image: what installing this build's .deb changes on a machine. Every machine's root has it as a layer. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { packagedDeb } from "./debs.js";

/** In a mount namespace of its own. Without a running systemd, the package's script only adds its user and folder. */
const INSTALL = `mkdir layer work root
mount -t overlay overlay -o lowerdir=/,upperdir=layer,workdir=work root
mount --bind /dev root/dev
mount -t tmpfs tmpfs root/run
cat >root/run/pointsman.deb
rm -rf root/etc/pointsman root/var/lib/pointsman*
chroot root dpkg --install /run/pointsman.deb`;

let layer: string | undefined;

/** The layer's folder. It is made once, and removed when this process ends. */
export function installedLayer(): string {
  if (layer !== undefined) return layer;
  const input = packagedDeb();
  // One layer of an overlay may not lie inside another, and the lowest is the whole root file system.
  const cwd = mkdtempSync("/dev/shm/pointsman-image-");
  process.once("exit", () => rmSync(cwd, { recursive: true, force: true }));
  execFileSync("unshare", ["--mount", "sh", "-ec", INSTALL], { cwd, input, stdio: "pipe" });
  layer = join(cwd, "layer");
  return layer;
}
