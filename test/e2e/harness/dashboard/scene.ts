/**
 * Three witnesses with dashboards, and groups that answer the loss of site a in different ways: shop moves, with a hook
 * that can be held; billing waits for approval, and cannot be drained; the failover of mail fails.
 */
import { readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { freePort } from "../../../support/ports.js";
import { until } from "../../../support/until.js";
import { Cluster } from "../cluster.js";
import { CALM_FAST, type Section, WITNESSES, ZONE } from "../document.js";
import { Hooks } from "../hooks.js";
import { ON_LOOPBACK } from "../machine.js";

export interface SceneOptions {
  /** Without TLS, the witnesses let a browser on this machine act. */
  readonly tls: boolean;
  /** What the hook of mail prints when it fails. */
  readonly complaint: string;
  /** Further groups, which simply move. */
  readonly others?: readonly string[];
  /** The shortest election timeout. Unit: s. */
  readonly electionSeconds?: number;
}

export interface Scene {
  readonly cluster: Cluster;
  /** Of shop. */
  readonly hooks: Hooks;
  /** By witness. */
  readonly ports: ReadonlyMap<string, number>;
  /** The hook of mail succeeds from now on. */
  repairMail(): void;
  destroy(): Promise<void>;
}

/** Resolves when every group rests at site a and is ready to fail over. */
export async function startScene({
  tls,
  complaint,
  others = [],
  electionSeconds = 2,
}: SceneOptions): Promise<Scene> {
  const directory = temporaryDirectory("dashboard");
  const hooks = new Hooks(directory);
  const [script, fault] = [join(directory, "promote-mail"), join(directory, "fault")];
  symlinkSync(hooks.command[0] ?? "", join(directory, "promote-shop"));
  writeFileSync(fault, complaint);
  writeFileSync(script, `#!/bin/sh\n[ "$POINTSMAN_TO" = b ] && cat '${fault}' >&2 && exit 1\nexit 0\n`, {
    mode: 0o755,
  });
  const plain = { holdDown: "1s", route: [{ embedded: ZONE }] };
  const groups: Record<string, Section> = {
    // Longer than tests hold the hook, and short enough for them to sit out: a new leader waits for all of it.
    shop: { ...plain, promote: { exec: ["promote-shop"], timeout: "45s" } },
    billing: { ...plain, mode: "approve", drain: { exec: ["/bin/false"] } },
    mail: { ...plain, promote: { exec: ["promote-mail"] }, retry: { limit: 2 }, onFailure: "wait" },
    ...Object.fromEntries(others.map((id) => [id, plain])),
  };
  const ports = new Map<string, number>();
  for (const id of WITNESSES) ports.set(id, await freePort());
  const cluster = await Cluster.start({
    machines: ON_LOOPBACK,
    groups,
    names: Object.fromEntries(Object.keys(groups).map((id) => [id, `${id}.${ZONE}`])),
    // A browser beside them takes the processor away for seconds.
    extra: {
      cluster: "acme",
      timings: {
        ...CALM_FAST,
        electionMin: `${electionSeconds}s`,
        electionMax: `${1.5 * electionSeconds}s`,
        viewTimeout: `${4 * electionSeconds}s`,
      },
      probes: { interval: "500ms", timeout: `${electionSeconds}s` },
    },
    environment: { PATH: `${directory}:${process.env["PATH"]}` },
    embeddedDns: true,
    tls,
    startWitnesses: false,
    beforeStart: async ({ configFile }) =>
      addToWitnesses(configFile, (id) => ({ dashboard: `127.0.0.1:${ports.get(id)}` })),
  });
  const destroy = async (): Promise<void> => {
    await cluster.destroy();
    removeDirectory(directory);
  };
  try {
    for (const id of WITNESSES) await cluster.startWitness(id, tls ? [] : ["--local-actions"]);
    const approval = { kind: "approve", group: "billing", to: null, by: "anna", reason: "" } as const;
    await until("billing is approved", async () => (await cluster.ask("w-c", approval)).kind === "accepted", {
      everyMs: 300,
    });
    await until(
      "all groups are ready",
      async () => (await cluster.status("w-c")).groups.every(({ readiness }) => readiness?.state === "ready"),
      { everyMs: 300 },
    );
  } catch (error) {
    process.stderr.write(`${await cluster.tails()}\n`);
    await destroy();
    throw error;
  }
  return { cluster, hooks, ports, repairMail: () => rmSync(fault), destroy };
}

/** Gives each witness in the file further keys. */
export function addToWitnesses(configFile: string, keys: (id: string) => Section): void {
  const document = parse(readFileSync(configFile, "utf8")) as { witnesses: Record<string, Section> };
  for (const [id, witness] of Object.entries(document.witnesses))
    document.witnesses[id] = { ...witness, ...keys(id) };
  writeFileSync(configFile, stringify(document));
}
