/** The programs that `npm run SCRIPT -- NAME` starts (launch.ts). */

interface Program {
  readonly name: string;
  readonly file: URL;
  readonly summary: string;
  /** The script starts this program when no name is given. */
  readonly isDefault?: true;
}

/** The programs of each npm script that takes a name. */
export const SCRIPTS: Readonly<Record<string, readonly Program[]>> = {
  bench: [
    {
      name: "changes",
      file: new URL("./bench/changes.js", import.meta.url),
      summary: "how long `config apply` takes with a thousand groups",
    },
    {
      name: "cost",
      file: new URL("./bench/cost.js", import.meta.url),
      summary: "CPU time and memory of the witnesses, at rest and for each write",
    },
    {
      name: "data",
      file: new URL("./bench/data.js", import.meta.url),
      summary: "a database through faults: lost rows and outages; needs root",
    },
    {
      name: "failover",
      file: new URL("./bench/failover.js", import.meta.url),
      summary: "failover times beside the latest release (or --against DIR) and Keepalived; needs root",
    },
    {
      name: "guided",
      file: new URL("./bench/guided.js", import.meta.url),
      summary:
        "a killed service and a lost site with the guided setup, beside the latest release; needs root",
    },
    {
      name: "harm",
      file: new URL("./bench/harm.js", import.meta.url),
      summary: "what restarts, upgrades and lost witnesses cost clients; needs root and 45 minutes",
    },
    {
      name: "postgresql",
      file: new URL("./bench/postgresql.js", import.meta.url),
      summary: "outages and lost writes beside the latest release and Patroni; needs root and an hour",
    },
    {
      name: "raft",
      file: new URL("./bench/raft.js", import.meta.url),
      summary: "a replicated write beside etcd; needs Debian's etcd-server",
    },
    {
      name: "scale",
      file: new URL("./bench/scale.js", import.meta.url),
      summary: "many groups, also with --agents, at rest and when a site is lost; needs root and haproxy",
    },
    {
      name: "sim",
      file: new URL("../sim/bench.js", import.meta.url),
      summary: "how fast the simulator is",
    },
    {
      name: "start",
      file: new URL("./bench/start.js", import.meta.url),
      summary: "how long `status` and an agent take to start, beside the latest release; needs root",
    },
  ],
  prove: [
    {
      name: "explore",
      file: new URL("./core/raft/explore/main.js", import.meta.url),
      summary: "every history of three Raft members, within bounds",
    },
    {
      name: "fuzz",
      file: new URL("./fuzz/main.js", import.meta.url),
      summary: "every reader of outside input, with damaged and oversized input",
    },
    {
      name: "lab",
      file: new URL("./e2e/harness/lab/main.js", import.meta.url),
      summary: "six machines with systemd and the .deb, BIND and a live shop, to try by hand; needs root",
    },
    {
      name: "mutants",
      file: new URL("./mutants/main.js", import.meta.url),
      summary: "bugs planted on purpose, and which test finds each",
    },
    {
      name: "scenarios",
      file: new URL("./scenario/main.js", import.meta.url),
      summary: "Raft scenario files, in the grammar of etcd's raft",
    },
    {
      name: "soak",
      file: new URL("./e2e/harness/soak.js", import.meta.url),
      summary: "kill -9 of all witnesses at random moments",
    },
    {
      name: "storage:crash",
      file: new URL("./witness/storage/crash.js", import.meta.url),
      summary: "kill -9 of one storage while it appends, compacts and installs",
    },
    {
      name: "storage:exhaustive",
      file: new URL("./witness/storage/exhaustive.js", import.meta.url),
      summary: "every bit flipped and every length cut of small data directories; takes minutes",
    },
  ],
  docs: [
    {
      name: "reference",
      file: new URL("./reference/write.js", import.meta.url),
      summary: "regenerates docs/reference",
      isDefault: true,
    },
    {
      name: "pictures",
      file: new URL("./e2e/harness/dashboard/pictures.js", import.meta.url),
      summary: "retakes the screenshots in docs/images; needs Chromium",
    },
  ],
  golden: [
    {
      name: "record",
      file: new URL("./golden/record.js", import.meta.url),
      summary: "records built configurations and the hashes of 20 seeds",
      isDefault: true,
    },
    {
      name: "samples",
      file: new URL("./upgrade/make-samples.js", import.meta.url),
      summary: "stores the files that the latest release writes; needs root",
    },
  ],
};
