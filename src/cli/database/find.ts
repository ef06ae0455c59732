/** Finds the database that listens at a port of this host or, failing that, the stopped one that would. */
import { readFile, readlink } from "node:fs/promises";
import { isIP } from "node:net";
import { hasSystemd } from "../../agent/host/systemd/systemctl.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { MYSQL_FAMILY } from "../../kinds/databases/mysql/setup/setup.js";
import { POSTGRESQL } from "../../kinds/databases/postgresql/setup/setup.js";
import { run } from "../../kinds/databases/programs.js";
import { REDIS_FAMILY } from "../../kinds/databases/redis/setup/setup.js";
import { type Instance, type Product, SetupError, type Start } from "../../kinds/databases/setup/product.js";
import { notReady } from "../join/codes.js";

const PRODUCTS: readonly Product[] = [POSTGRESQL, MYSQL_FAMILY, REDIS_FAMILY];
const BY_HAND = "write `database` into the agent's file yourself (docs/guides/databases.md)";

export interface Found {
  readonly product: Product;
  readonly instance: Instance;
}

/** Throws `CliError` unless exactly one database fits the address. */
export async function findDatabase(at: HostPort): Promise<Found> {
  const listener = await listenerAt(at);
  if (listener === null) return findStopped(at.port);
  const product = PRODUCTS.find(({ names }) => names.test(listener.name));
  const instance = await product?.locate(await startOf(listener.pid));
  if (product !== undefined && instance) return { product, instance };
  throw notReady(
    `${formatHostPort(at)} belongs to ${listener.name}, and the agent needs the database's own port: give that as the check, or ${BY_HAND}`,
  );
}

export async function listenerAt({ host, port }: HostPort): Promise<{ name: string; pid: number } | null> {
  const listed = await run("listing the open ports", ["ss", "-Hltnp", `sport = :${port}`]);
  const all = [...listed.matchAll(/ \[?(\S+?)\]?:\d+ .*users:\(\("(.*?)",pid=(\d+)/g)].map(
    ([, address = "", name = "", pid]) => ({ address, name, pid: Number(pid) }),
  );
  const own = isIP(host) === 0 ? await addressesOf(host) : [host];
  // A server that has just been installed listens only on loopback. One at another address is somebody else's.
  return (
    all.find(({ address }) => own.includes(address)) ??
    all.find(({ address }) => ["*", "0.0.0.0", "::"].includes(address)) ??
    all.find(({ address }) => ["127.0.0.1", "::1"].includes(address)) ??
    null
  );
}

async function startOf(pid: number): Promise<Start> {
  const read = (name: string): Promise<string> => readFile(`/proc/${pid}/${name}`, "utf8");
  // An upgrade of the package replaces the program of a running server.
  const program = (await readlink(`/proc/${pid}/exe`)).replace(/ \(deleted\)$/, "");
  const [, ...words] = (await read("cmdline")).split("\0").filter((word) => word !== "");
  const name = /\/system\.slice\/(?:.*\/)?([^/\n]+)\.service$/m.exec(await read("cgroup"))?.[1];
  const unit = name === undefined || !hasSystemd() ? null : await showUnit(name);
  // A server that was started from cron or a shell is in a unit too, but that unit is not the server's own.
  const parent = Number(/^PPid:\s+(\d+)/m.exec(await read("status"))?.[1]);
  const isOwn = unit !== null && (unit.pid === pid || (unit.pid === parent && /mysql|maria/.test(`${name}`)));
  // Redis overwrites its arguments with a title, so they are taken from its unit.
  const hasTitle = isOwn && words.length === 0;
  return {
    unit: isOwn ? unit.unit : null,
    pid,
    argv: [program, ...(hasTitle ? unit.argv.slice(1) : words)],
    env: {},
  };
}

async function showUnit(name: string): Promise<Start> {
  const properties = "--property=Id,MainPID,ExecStart,Environment";
  const shown = await run("systemctl", ["systemctl", "show", properties, "--", `${name}.service`]);
  const value = (pattern: RegExp): string => pattern.exec(shown)?.[1] ?? "";
  const variables = [...value(/^Environment=(.*)/m).matchAll(/(\w+)=(\S*)/g)];
  const env = Object.fromEntries(variables.map((one) => one.slice(1)));
  return {
    unit: value(/^Id=(.*)\.service$/m),
    pid: Number(value(/^MainPID=(\d+)/m)) || null,
    argv: value(/^ExecStart=.*? argv\[\]=(.*?) ; ignore_errors=/ms)
      // MariaDB's unit starts it through a shell.
      .replace(/^\S*sh -c .*\bexec /s, "")
      .replace(/\$\{?(\w+)\}?/g, (_, variable) => env[variable] ?? "")
      .split(" ")
      .filter((word) => word !== ""),
    env,
  };
}

async function unitNames(): Promise<string[]> {
  if (!hasSystemd()) return [];
  const list = (verb: string): Promise<string> =>
    run("systemctl", ["systemctl", verb, "--all", "--type=service", "--plain", "--full", "--no-legend"]);
  const listed = `${await list("list-units")}\n${await list("list-unit-files")}`;
  return [...new Set(listed.match(/^\S*[^@\s](?=\.service )/gm))];
}

async function findStopped(port: number): Promise<Found> {
  const units = await unitNames();
  const all = new Map<string, Found>();
  const refusals = new Set<string>();
  for (const product of PRODUCTS) {
    const listed = await Promise.all(units.filter((name) => product.names.test(name)).map(showUnit));
    for (const start of [...listed, ...(await product.installed())]) {
      // A unit that is broken, or that runs some other program, must not hide the right one.
      const instance = await product.locate(start).catch((error) => {
        if (error instanceof SetupError) refusals.add(`${start.unit}: ${error.message}`);
        return null;
      });
      if (instance !== null && !all.has(instance.data)) all.set(instance.data, { product, instance });
    }
  }
  const describe = ({ instance }: Found): string =>
    `${instance.name} in ${instance.data}${instance.port === null ? "" : ` at port ${instance.port}`}`;
  const withPort = (wanted: number | null): Found[] =>
    [...all.values()].filter(({ instance }) => instance.port === wanted && instance.pid === null);
  const fitting = withPort(port).length > 0 ? withPort(port) : withPort(null);
  const [only, second] = fitting;
  if (second !== undefined)
    throw notReady(
      `port ${port} may be that of ${fitting.map(describe).join(", or of ")}: start the right one`,
    );
  if (only !== undefined) return only;
  throw notReady(
    all.size === 0
      ? `this host has no database for port ${port}: install the same package as at the other site`
      : `this host has no database for port ${port}, only ${[...all.values()].map(describe).join(", and ")}: give the right one that port, or install it`,
    ...refusals,
  );
}
