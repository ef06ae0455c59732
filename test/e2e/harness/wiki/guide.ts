/** Types docs/guides/application.md on the lab's machines. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isMap, parseDocument } from "yaml";
import { THIS } from "../../../upgrade/packages.js";
import type { Lab } from "../lab/lab.js";
import type { Machine } from "../lab/machine.js";
import { commandsOf, play } from "../lab/transcript.js";

export const PASSWORD = "ADMIN_PASSWORD";

export class Guide {
  readonly #lab: Lab;
  /** The blocks of commands that have not been typed yet. */
  readonly blocks = [
    ...readFileSync(join(THIS, "docs/guides/application.md"), "utf8").matchAll(/^```\w+\n(.*?)^```/gms),
  ].map(([, block = ""]) => block);

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Everything up to the first copy of the files. */
  async install(acmeSettings: string): Promise<void> {
    const [a, b] = this.#hosts;
    await this.#type("apt install", a, b);
    appendFileSync(a.outside("/etc/letsencrypt/cli.ini"), acmeSettings);
    await this.#type("install.php", a);
    const keyOf = (host: Machine) => host.read("/etc/ssh/ssh_host_ed25519_key.pub").trim();
    await this.#play(this.#next("pair").replace("KEY", keyOf(b)).replace("KEY", keyOf(a)));
    await this.#type("sites-enabled", a, b);
  }

  /** Everything up to `enable`. Resolves with the line that tries a move. */
  async protect(): Promise<string> {
    const [a, b] = this.#hosts;
    await this.#play(this.#next("pointsman init"));
    await this.#type("config apply", a);
    await this.#type("agent check", a, b);
    const [enable = "", move = ""] = this.#next("pointsman enable").split("\n");
    await this.#play(enable);
    return move.replace(/.*# /, "");
  }

  async recover(primary: Machine, folder: string): Promise<void> {
    await primary.type(this.#next("rsync").replace("FOLDER", folder)).succeeds();
  }

  get #hosts(): [Machine, Machine] {
    return [this.#lab.machine("web-a"), this.#lab.machine("web-b")];
  }

  #next(part: string): string {
    const block = this.blocks.shift() ?? "";
    assert.ok(block.includes(part), `the guide's next block lacks "${part}": ${block}`);
    return block;
  }

  async #type(part: string, ...hosts: Machine[]): Promise<void> {
    const lines = this.#next(part).replaceAll("\\\n", "").trim().split("\n");
    const typeOn = async (host: Machine) => {
      for (const line of lines)
        if (line.startsWith("editor ")) edit(host, line.slice("editor ".length));
        else await host.type(line, (prompt) => (prompt.includes("[y/N]") ? "y" : undefined)).succeeds();
    };
    await Promise.all(hosts.map(typeOn));
  }

  async #play(transcript: string): Promise<void> {
    const answer = (question: string): string => {
      if (question.startsWith("Password")) return this.#hosts[0].read("/etc/pointsman/wiki.secret").trim();
      return question.startsWith("Run them now?") ? "yes" : "";
    };
    assert.deepEqual(await play(this.#lab, commandsOf(transcript), undefined, answer), []);
  }
}

/** Adds the example's keys to the file, as the reader's editor would. */
function edit(host: Machine, file: string): void {
  const isAgents = file.endsWith("agent.yaml");
  const path = isAgents ? file : `/root/${file}`;
  const document = parseDocument(host.read(path));
  const add = (keys: readonly string[], value: object): void => {
    for (const [key, inner] of Object.entries(value))
      if (isMap(document.getIn([...keys, key])) && key !== "client") add([...keys, key], inner);
      else document.setIn([...keys, key], inner);
  };
  add([], parseDocument(host.read(`/root/example/${isAgents ? "agent" : "cluster"}.yaml`)).toJS());
  host.write(path, document.toString());
}
