/**
 * A database that listens at some of its host's addresses goes through the guided setup, on machines with the .deb.
 * At each stage, a client outside tries the other addresses of both sites. A listener on the wire looks for the data.
 */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, VIP } from "./harness/lab/addresses.js";
import { LAB_DATABASES } from "./harness/lab/databases.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { commandsOf, invitationOf, play } from "./harness/lab/transcript.js";

const SLOWLY = { everyMs: 500 };
const [[OWN_A, OTHER_A], [OWN_B, OTHER_B]] = [MACHINES["web-a"], MACHINES["web-b"]];

/** Prints what became of a connection. Only a reset proves that nothing listens: a firewall would be silent. */
const CONNECT = `import socket, sys
try: socket.create_connection((sys.argv[1], int(sys.argv[2])), 5); print("open")
except ConnectionRefusedError: print("refused")`;

/** Prints whether the word crossed eth0 before the same word in capitals did. */
const LISTEN = `import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.setsockopt(socket.SOL_SOCKET, 33, 1 << 26)  # SO_RCVBUFFORCE
wire.bind(("eth0", 0))
open("/tmp/listens", "w")
word, seen = sys.argv[1].encode(), b""
while word.upper() not in seen[-70000:]: seen += wire.recv(65536)
print("readable" if word in seen else "hidden")`;

function joinAt(host: Machine, line: string, password: () => string): Promise<string> {
  const terminal = host.type(line, (prompt): string | undefined => {
    if (prompt !== "> ") return undefined;
    return /Password of/.test(terminal.output.split("\n").at(-2) ?? "") ? password() : "yes";
  });
  return terminal.succeeds();
}

for (const [name, database] of Object.entries(LAB_DATABASES)) {
  const { unit, port, client, insert, count, listening } = database;
  const options = { skip: skipLab() || skipWithout(database.program), timeout: 600_000 };
  test(`${name} is never opened to more clients, and replicates encrypted`, options, (t) =>
    Lab.with({ service: VIP, machines: ["c"], everyMs: 1000 }, async (lab) => {
      const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
      const connect = (address: string, to = port): Promise<string> =>
        c.run(`python3 /root/connect.py ${address} ${to}`);
      const isAsNarrow = async (): Promise<void> => {
        for (const address of [OTHER_A, OTHER_B])
          for (const to of [port, port + 10_000])
            assert.equal(await connect(address, to), "refused", `${address}:${to}`);
      };
      const append = (host: Machine, text: string): void =>
        appendFileSync(host.outside(listening.file), `\n${text}\n`);
      let rows = 0;
      /** As a client without TLS. */
      const write = async (...hosts: Machine[]): Promise<void> => {
        rows += 1;
        const plain = client
          .replace("psql ", "env PGSSLMODE=disable psql ")
          .replace(/^mariadb /, "$&--skip-ssl ");
        await until("a client writes", () => c.run(`row=${rows}; echo "${insert}" | ${plain}`), SLOWLY);
        for (const host of hosts)
          await until(`${host.name} has it`, async () => (await host.run(count)) === `${rows}`, SLOWLY);
      };
      const isEncrypted = async (primary: Machine, standby: Machine): Promise<void> => {
        const word = `confidential${rows}`;
        standby.write("/root/listen.py", LISTEN);
        const heard = standby.run(`python3 /root/listen.py ${word}`);
        await until("it listens", () => standby.run("rm /tmp/listens").then(() => true));
        await primary.run(`word=${word}; ${database.store}`);
        await write(standby);
        await primary.run(`bash -c 'echo ${word.toUpperCase()} > /dev/udp/${MACHINES[standby.name][0]}/9'`);
        assert.equal(await heard, "hidden");
      };
      c.write("/root/connect.py", CONNECT);
      await Promise.all([database.install(a, true), database.install(b, false)]);
      // Debian's package turns TLS on if it finds a certificate.
      const withoutTls = name === "PostgreSQL" ? "ssl = off\n" : "";
      append(a, `${listening.lines(["127.0.0.1", OWN_A, VIP])}\n${withoutTls}`);
      await a.run(`systemctl restart ${unit}`);
      await write(a);
      await isAsNarrow();

      await act(t, "while observing", async () => {
        const init = `pointsman init ${VIP}/24 --serving ${OWN_A} --standby ${OWN_B} --check ${port} --loss 16MB --cluster shop --site a --host ${OWN_A} --dir pointsman-tls`;
        await a.type(init, (prompt) => (prompt === "> " ? "" : undefined)).succeeds();
        for (const [what, machine] of Object.entries({ "witness --site b": "web-b", witness: "c" }))
          await play(lab, commandsOf(`web-a# pointsman invite ${what}\n${machine}# sudo pointsman join …`));
        for (const [site, host] of Object.entries({ a, b })) {
          const invite = a.type(`pointsman invite agent --site ${site}`);
          await joinAt(host, await invitationOf(invite), () => a.read("/etc/pointsman/shop.secret").trim());
          await invite.succeeds();
        }
        await write(a);
        await isAsNarrow();
      });
      await act(t, "once enabled", async () => {
        await until(
          "it is enabled",
          () => a.type("pointsman enable shop --yes --despite-warnings").succeeds(),
          SLOWLY,
        );
        await a.shows("status", /^ +ready: /m);
        assert.equal(await connect(OWN_B), "open");
        await isAsNarrow();
        await isEncrypted(a, b);
        // A repeated `join` renews a certificate only once the cluster has another CA.
        const invite = a.type("pointsman invite agent --site a");
        assert.doesNotMatch(await a.type(await invitationOf(invite)).succeeds(), /new certificate files/);
        await invite.succeeds();
        for (const host of [a, b])
          assert.match(await host.run("pointsman agent check"), /^database of shop.* ok$/m);
      });
      await act(t, "after a failover, which the wildcard of an earlier release does not block", async () => {
        append(b, listening.formerWildcard);
        await b.run("systemctl reload pointsman-agent");
        await a.shows("status", /an earlier `join` opened every address/);
        a.switchOff();
        await lab.servedBy("b");
        await write(b);
        await a.switchOn();
        await write(a);
        assert.equal(await connect(OWN_A), "open");
        await isAsNarrow();
        await isEncrypted(b, a);
      });
      await act(t, "after the command that `status` gives against that wildcard", async () => {
        const status = await b.run("pointsman status --json");
        const [, command = ""] =
          /opened every address: under a hold, run `(.*?)`/.exec(status) ?? assert.fail(status);
        await b.run(`pointsman hold shop --reason narrow; ${JSON.parse(`"${command}"`)}`);
        await write(a, b);
        await b.run("pointsman resume shop");
        assert.doesNotMatch(await b.run("pointsman agent check"), /every address/);
        await isAsNarrow();
      });
      await act(t, "after a flush of the firewall", async () => {
        for (const host of [a, b]) await host.run("nft flush ruleset");
        await isAsNarrow();
        await write(a, b);
      });
      await act(t, "after leaving, a purge and a reboot", async () => {
        const said = await b.type("pointsman leave --all --yes").succeeds();
        await isAsNarrow();
        for (const host of [a, b]) {
          await until("the agent ends", () => !host.hasProcesses("pointsman-agent.service"));
          await host.run("dpkg --purge pointsman");
          await host.reboot();
        }
        await b.run(/ip address replace .*/.exec(said)?.[0] ?? assert.fail(said));
        await write(a, b);
        await isAsNarrow();
        await isEncrypted(b, a);
      });
    }),
  );
}
