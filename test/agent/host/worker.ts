/**
 * The host side of an agent as a process of its own, on a host of a test: node cannot change its namespace, and what
 * holds while the agent is stopped or killed can only be seen from outside. fixture.ts speaks with it.
 */
import { createInterface } from "node:readline";
import { AddressFaults } from "../../../src/agent/host/addresses/address-faults.js";
import { unexpectedOwnerFaults } from "../../../src/agent/host/checks.js";
import type { HostHandover } from "../../../src/agent/host/contract.js";
import { LinuxHost } from "../../../src/agent/host/host.js";
import { hostMs } from "../../../src/agent/host/route.js";
import type { HostConfig } from "../../../src/config/host-config.js";
import type { HookOrder } from "../../../src/core/agent/contract.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import type { Call, Said } from "./fixture.js";

const say = (said: Said): void => void process.stdout.write(`${JSON.stringify(said)}\n`);
const config = JSON.parse(process.argv[2] ?? "") as HostConfig;
const host = new LinuxHost(config, (group, error) =>
  say({ kind: "problem", group, code: error.code, message: error.message }),
);

async function carryOut(call: Call): Promise<unknown> {
  const { group = "web", slot = 0 } = call;
  if (group === "*") return Promise.all(config.groups.map((one) => carryOut({ ...call, group: one.group })));
  switch (call.verb) {
    case "start": {
      const { turn, openGates } = await host.start(call.fresh === true ? [group] : []);
      const left = [...openGates].map(([name, opening]) => [
        name,
        { slot: opening.slot, leftMs: opening.untilMs - hostMs() },
      ]);
      await host.idle();
      return { turn, openGates: Object.fromEntries(left) };
    }
    case "leave":
      await host.idle();
      return host.leave();
    case "keep":
      host.letGo(group);
      return host.release(group, "primary");
    case "inherit":
      return host.inherit(call.note as HostHandover);
    case "arm":
      return host.arm({ group, slot, forMs: call.forMs ?? 60_000 });
    case "open":
      return host.open({ group, slot, epoch: epoch(call.epoch ?? 1), fresh: call.fresh ?? true });
    case "close":
      return host.close({ group, reason: "the test says so", ...(call.isFinal && { isFinal: true }) });
    case "witnesses":
      host.witnesses = call.addresses ?? [];
      return null;
    case "holdBack":
      host.holdBack({ group, forMs: call.forMs ?? 0 });
      return host.idle();
    case "awaitRequests": {
      const order = { run: 1, group, limitMs: call.forMs ?? 0 };
      return (await host.awaitRequests(order, new AbortController().signal)).message;
    }
    case "bypass":
      return host.bypass({ group });
    case "idle":
      return host.idle();
    case "preflight":
      return unexpectedOwnerFaults(
        config.groups.flatMap(({ addresses }) => addresses),
        [],
      );
    case "faults": {
      const batch = new Map(config.groups.flatMap((one) => one.addresses.map((own) => [own, one] as const)));
      const primary = call.primary === undefined ? null : siteId(call.primary);
      const entry = { primary, held: primary === config.site ? epoch(1) : null };
      const found = await new AddressFaults(batch, [...batch.keys()], call.root).find(() => entry);
      return [...found.foreign, ...found.configured]
        .map(([, { code, message }]) => `${code}: ${message}\n`)
        .join("");
    }
    case "trouble":
      return host.troubles().get(group);
    case "announce":
      return host.announce();
    case "hook":
      return host.hook(call.order as HookOrder, new AbortController().signal);
    case "stop":
      return host.stop();
  }
}

createInterface({ input: process.stdin }).on("line", (line) => {
  const call = JSON.parse(line) as Call;
  carryOut(call).then(
    (result) => say({ kind: "answer", id: call.id, result: result ?? null, error: null }),
    (error: Error) => say({ kind: "answer", id: call.id, result: null, error: error.message }),
  );
});
