/**
 * This machine, as `init` and `join` set it up: the paths and units of the package or, with `--out`, one folder that
 * belongs to the caller. Every method can be repeated, and throws `CliError`.
 */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { chmod, mkdir, open, readdir, readFile, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SERVICE_USER } from "../../config/service-user.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { syncDirectory } from "../../io/files.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import type { SecretForm } from "../../kinds/spec.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";
import { ETC, TLS_FOLDER } from "./options.js";

/** Who may read a file. Only a file for "witness" belongs to the witness's user. */
export type Readers = "everyone" | "witness" | "root";

export interface Unit {
  readonly name: string;
  /** What to run instead where there is no systemd. */
  readonly command: string;
}

export interface Paths {
  readonly etc: string;
  readonly config: string;
  readonly local: string;
  readonly agent: string;
  /** This machine's certificates. */
  readonly tls: string;
  /** The folder with the CA's key. */
  readonly authority: string;
  readonly data: string;
  readonly socket: string;
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

const INSTALL = "install the package, or run examples/systemd/install (docs/start/install.md)";

export class Machine {
  readonly paths: Paths;
  /** False with `--out`. */
  readonly isStandard: boolean;
  readonly hasSystemd: boolean;
  readonly #witnessUser: Owner | null;

  private constructor(
    out: string | undefined,
    dir: string | undefined,
    hasSystemd: boolean,
    witnessUser: Owner | null,
  ) {
    const etc = resolve(out ?? ETC);
    const data = out === undefined ? "/var/lib/pointsman" : join(etc, "data");
    this.paths = {
      etc,
      config: join(etc, "pointsman.yaml"),
      local: join(etc, "pointsman-local.yaml"),
      agent: join(etc, "agent.yaml"),
      tls: join(etc, "tls"),
      authority: resolve(dir ?? join(etc, TLS_FOLDER)),
      data,
      socket: join(data, "admin.sock"),
    };
    this.isStandard = out === undefined;
    this.hasSystemd = hasSystemd;
    this.#witnessUser = witnessUser;
  }

  /** Checks for root, the user and the unit, and writes nothing. Call it before the first question. */
  static async open(role: "witness" | "agent", out: string | undefined, dir?: string): Promise<Machine> {
    if (out !== undefined) return new Machine(out, dir, false, null);
    if (process.geteuid?.() !== 0)
      throw notReady(
        `writing to ${ETC} needs root: use sudo (init and join also take a folder of your own, with --out)`,
      );
    const [uid, gid] = await Promise.all([tool("id", "-u", SERVICE_USER), tool("id", "-g", SERVICE_USER)]);
    if (role === "witness" && !uid.ok) throw notReady(`the user ${SERVICE_USER} does not exist: ${INSTALL}`);
    const hasSystemd = await pathExists("/run/systemd/system");
    const unit = role === "witness" ? "pointsman@.service" : "pointsman-agent.service";
    if (hasSystemd && !(await tool("systemctl", "list-unit-files", "--full", unit)).text.includes(unit))
      throw notReady(`systemd has no unit ${unit}: ${INSTALL}`);
    return new Machine(
      out,
      dir,
      hasSystemd,
      uid.ok ? { uid: Number(uid.text), gid: Number(gid.text) } : null,
    );
  }

  /** Whether a witness has run here. */
  async hasData(): Promise<boolean> {
    return (await readdir(this.paths.data).catch(() => [])).some((name) => name !== "lost+found");
  }

  /** Creates or replaces a file atomically, with its folders, whatever the umask. */
  async install(path: string, text: string, readers: Readers): Promise<void> {
    const draft = `${path}.${randomUUID()}.new`;
    const owner = readers === "witness" ? this.#witnessUser : null;
    try {
      await makeFolder(dirname(path));
      const file = await open(draft, "wx", 0o600);
      try {
        await file.writeFile(text);
        await file.chmod(readers === "everyone" ? 0o644 : 0o600);
        if (owner !== null) await file.chown(owner.uid, owner.gid);
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(draft, path);
      // Not every system can sync a folder.
      await syncDirectory(dirname(path)).catch(() => {});
    } catch (error) {
      await rm(draft, { force: true }).catch(() => {});
      const { code } = error as NodeJS.ErrnoException;
      throw new CliError(EXIT.usage, "unwritable", `${path} cannot be written (${code})`);
    }
  }

  /** Copies a valid secret for the witness, and never replaces another one. The two paths may be the same. */
  async copySecret(from: string, to: string, form: SecretForm): Promise<void> {
    await resolveSecret({ kind: "file", path: from }, {}, form).catch((error: unknown) => {
      throw error instanceof SecretError ? usageError(error.message) : error;
    });
    const text = await readFile(from, "utf8");
    if ((await readFile(to, "utf8").catch(() => text)) !== text)
      throw new CliError(EXIT.refused, "file_exists", `${to} holds another secret: use it, or move it away`);
    await this.install(to, text, "witness");
  }

  witnessUnit(id: string): Unit {
    const asUser = this.isStandard
      ? `install -d -m 700 -o ${SERVICE_USER} ${this.paths.data} && runuser -u ${SERVICE_USER} -- `
      : "";
    const [config, data] = [this.paths.config, this.paths.data].map(shellWord);
    return {
      name: `pointsman@${id}`,
      command: `${asUser}pointsman run --config ${config} --witness ${id} --data ${data}`,
    };
  }

  agentUnit(command = "agent"): Unit {
    return {
      name: "pointsman-agent",
      command: `pointsman ${command} --config ${shellWord(this.paths.agent)}`,
    };
  }

  async hasUnit(name: string): Promise<boolean> {
    return (await tool("systemctl", "show", "--property=LoadState", "--", name)).text === "LoadState=loaded";
  }

  /** Does nothing without systemd. */
  async systemctl(...words: readonly string[]): Promise<void> {
    if (!this.hasSystemd) return;
    const { ok, text } = await tool("systemctl", ...words);
    if (!ok) throw notReady(`\`systemctl ${words.join(" ")}\` failed: ${text}`);
  }

  /**
   * Enables and starts the unit, and waits until `isReady`; a rejection counts as false. Without systemd, tells `note`
   * the command, and waits for somebody to run it.
   */
  async start(unit: Unit, isReady: () => Promise<boolean>, note: (text: string) => void): Promise<void> {
    const check = (): Promise<boolean> => isReady().catch(() => false);
    await this.systemctl("enable", "--now", unit.name);
    if (await check()) return;
    if (!this.hasSystemd)
      note(`Waiting for you to start this, in another terminal or as a service:\n  ${unit.command}`);
    const timeoutMs = this.hasSystemd ? 60_000 : 600_000;
    const endMs = performance.now() + timeoutMs;
    // A unit that is about to be restarted may recover, so one failure is not enough.
    for (let failures = 0; failures < 12 && performance.now() < endMs;) {
      await sleep(250);
      if (await check()) return;
      if (this.hasSystemd && !(await tool("systemctl", "is-active", unit.name)).ok) failures += 1;
    }
    if (!this.hasSystemd) throw notReady(`${unit.name} is not ready: start it, then repeat this command`);
    const { text } = await tool("systemctl", "status", "--full", "--lines=8", unit.name);
    throw notReady(`${unit.name} is not ready:\n${text}\nRemove the cause, then repeat this command`);
  }
}

/** Folders that exist keep their mode. */
async function makeFolder(path: string): Promise<void> {
  if (await pathExists(path)) return;
  await makeFolder(dirname(path));
  await mkdir(path);
  await chmod(path, 0o755);
}

function tool(program: string, ...words: readonly string[]): Promise<{ ok: boolean; text: string }> {
  return new Promise((done) => {
    execFile(program, words, { timeout: 120_000 }, (error, stdout, stderr) =>
      done({ ok: error === null, text: (stdout + stderr).trim() || (error?.message ?? "") }),
    );
  });
}

function notReady(message: string): CliError {
  return new CliError(EXIT.unavailable, "machine_not_ready", message);
}
