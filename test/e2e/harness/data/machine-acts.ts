/** The primary's disk boots on a machine with other addresses, as a clone's or a migrated host's does. */
import assert from "node:assert/strict";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { LEASE_MS } from "./acts.js";
import { boot, powerOff } from "./faults.js";
import type { Act } from "./play.js";
import { assertServesAll } from "./rows.js";

/** The old IP address stays as a further one, which identifies nothing, so that the other machines still reach it. */
const NEW_IDENTITY = `ip route save > /run/routes
  ip -o -4 address show scope global | while read -r _ device _ address _; do
    [ "$device" != lo ] || continue
    octet=$((1 + $(od -An -N1 -tu1 /dev/urandom) % 250))
    ip address flush dev "$device" scope global
    ip link set "$device" address "$(printf '02:00:%s' "$(od -An -N4 -tx1 /dev/urandom | sed 's/^ //; s/ /:/g')")"
    ip address add "198.51.100.$octet/32" dev "$device"
    ip address add "$address" dev "$device"
  done
  ip route restore < /run/routes`;

export const newMachine: Act = async (scene, { primary }) => {
  await scene.order({ kind: "hold", group: GROUP, by: "operator", reason: "migration" });
  await powerOff(scene, primary);
  await scene.on.host(primary).run(["sh", "-ec", NEW_IDENTITY]);
  const bootedAtMs = clockMs();
  await boot(scene, primary);
  const command = await scene.see("status names the command that accepts the machine", ({ readiness }) => {
    const words = readiness?.obstacles.map(({ message }) => message).join() ?? "";
    return /`pointsman (rejoin [^`]* --accept-host [^`]*)`/.exec(words)?.[1];
  });
  const endMs = clockMs() + 2 * LEASE_MS;
  await scene.see("the new machine has had time to ask for a lease", () => clockMs() > endMs);
  assert.deepEqual(
    scene.writers.acks.filter(({ sentMs }) => sentMs > bootedAtMs),
    [],
  );
  assert.match(await scene.pointsman(...command.split(" ")), /runs on a new machine/);
  await scene.writers.served(primary);
  await assertServesAll(scene, primary);
  await scene.pointsman("resume", GROUP);
  assert.equal(await scene.settle(), primary);
};
