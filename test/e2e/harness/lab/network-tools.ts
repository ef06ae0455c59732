/** Debian's firewalls and network managers on a machine of the lab. `.ci/install` downloads their packages. */
import { existsSync, readFileSync } from "node:fs";
import type { Machine } from "./machine.js";

const PACKAGES = "/opt/pointsman-network-tools";

export function skipWithoutNetworkTools(): string | false {
  return !existsSync(PACKAGES) && process.env["CI"] !== "true" && `needs ${PACKAGES}, from .ci/long`;
}

/** Installs ufw, firewalld, NetworkManager and netplan, and leaves them off. */
export async function installNetworkTools(host: Machine): Promise<void> {
  for (const path of ["service", "socket"].map((kind) => `/lib/systemd/system/systemd-networkd.${kind}`))
    host.write(path, readFileSync(path, "utf8").replace(/^Also=.*/gm, ""));
  // The devices belong to the real machine, so udev must not run. netplan needs it only to rename interfaces.
  host.write("/usr/local/bin/udevadm", "#!/bin/sh\n", 0o755);
  host.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755);
  // An upgrade of systemd would bring the units that the lab leaves out, so what is installed stays as it is.
  await host.run(`for deb in ${PACKAGES}/*.deb; do
      name=$(basename "$deb" | cut -d_ -f1)
      case $name in
        udev) ;;
        ufw|firewalld|network-manager|netplan.io) set -- "$@" "$deb";;
        *) dpkg-query -W -f='\${Status}' "$name" 2>/dev/null | grep -q 'ok installed' || set -- "$@" "$deb";;
      esac
    done
    DEBIAN_FRONTEND=noninteractive dpkg --install --force-depends --no-triggers "$@"
    rm /usr/sbin/policy-rc.d
    ldconfig
    systemctl disable ufw firewalld NetworkManager
    systemctl reload dbus`);
}
