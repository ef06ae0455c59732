/**
 * What programs rely on, as lines of text: one for each promise of a build. A later build keeps every line of an
 * earlier one, and adds its own.
 */
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { loadSync } from "@grpc/proto-loader";
import type { Command } from "commander";
import type { EXIT } from "../../src/cli/exit-codes.js";
import type { buildProgram } from "../../src/cli/program.js";
import type * as schemas from "../../src/config/json-schema.js";
import type { JsonSchema } from "../../src/schema/json-form.js";
import type { terminal } from "../../src/text/terminal.js";

/** The lines of `before` that are not in `now`. */
export function lacking(before: readonly string[], now: readonly string[]): string[] {
  const present = new Set(now);
  return before.filter((line) => !present.has(line));
}

/** A module of a built checkout, such as `cli/program.js`. */
export function moduleOf<T>(root: string, path: string): Promise<T> {
  return import(pathToFileURL(join(root, "dist/src", path)).href) as Promise<T>;
}

/** What a command line of an earlier build needs, and what a later one may not ask for in addition. */
export interface CommandLine {
  readonly offered: readonly string[];
  readonly required: readonly string[];
}

/** Commands, flags with their values and defaults, and exit codes. */
export async function commandLine(root: string): Promise<CommandLine> {
  const program = await moduleOf<{ readonly buildProgram: typeof buildProgram }>(root, "cli/program.js");
  const cli = await moduleOf<{ readonly terminal: typeof terminal }>(root, "text/terminal.js");
  const exit = await moduleOf<{ readonly EXIT: typeof EXIT }>(root, "cli/exit-codes.js");
  const offered = Object.entries(exit.EXIT).map(([name, code]) => `exit code ${code}: ${name}`);
  const required: string[] = [];
  const walk = (command: Command, path: string): void => {
    offered.push(path, ...command.aliases().map((alias) => `${path} is also ${alias}`));
    for (const [at, { required: isRequired, variadic }] of command.registeredArguments.entries()) {
      offered.push(`${path}: argument ${at + 1}${variadic ? " and more" : ""}`);
      if (isRequired) required.push(`${path}: argument ${at + 1}`);
    }
    for (const {
      short,
      long,
      required: takes,
      optional,
      variadic,
      mandatory,
      argChoices,
      defaultValue,
    } of command.options) {
      const value = takes ? " VALUE" : optional ? " [VALUE]" : "";
      for (const flag of [short, long])
        if (flag) offered.push(`${path} ${flag}${value}${variadic ? "..." : ""}`);
      for (const choice of argChoices ?? []) offered.push(`${path} ${long} ${choice}`);
      if (defaultValue !== undefined)
        offered.push(`${path} ${long}: ${JSON.stringify(defaultValue)} by default`);
      if (mandatory) required.push(`${path} ${long}`);
    }
    for (const verb of command.commands) walk(verb, `${path} ${verb.name()}`);
  };
  walk(program.buildProgram(cli.terminal()), "pointsman");
  return { offered, required };
}

/** What protobuf's descriptors say, as far as it is used here. */
interface Descriptor {
  readonly name: string;
  readonly field?: readonly {
    readonly name: string;
    readonly number: number;
    readonly label: string;
    readonly type: string;
    readonly typeName: string;
  }[];
  readonly value?: readonly { readonly name: string; readonly number: number }[];
}

/** Services with their calls, messages with their fields, and enumerations with their values. */
export function protocols(root: string): string[] {
  const includeDirs = [join(root, "proto")];
  const files = readdirSync(join(root, "proto/pointsman/v1")).filter((name) => name.endsWith(".proto"));
  return files.flatMap((file) => {
    const definitions = loadSync(`pointsman/v1/${file}`, { keepCase: true, includeDirs });
    return Object.entries(definitions).flatMap(([name, definition]) => {
      if (!("format" in definition)) {
        return Object.values(definition).map(
          ({ path, requestStream, requestType, responseStream, responseType }) => {
            const of = (isStream: boolean, { type }: { readonly type: object }): string =>
              `${isStream ? "stream of " : ""}${(type as Descriptor).name}`;
            return `${path}: ${of(requestStream, requestType)}, answered by ${of(responseStream, responseType)}`;
          },
        );
      }
      const { field = [], value = [] } = definition.type as Descriptor;
      return [
        ...field.map(
          (each) => `${name}.${each.name} = ${each.number}: ${each.label} ${each.type} ${each.typeName}`,
        ),
        ...value.map((each) => `${name}.${each.name} = ${each.number}`),
      ];
    });
  });
}

/** The codes that docs/reference/errors.md explains: every code that a program may compare with. */
export function codes(root: string): string[] {
  const page = readFileSync(join(root, "docs/reference/errors.md"), "utf8");
  return [...page.matchAll(/^\| `([^`]+)` \|/gm)].map((match) => match[1] ?? "");
}

/** The keys of the cluster's and the agent's file, with their choices and defaults. */
export async function configKeys(root: string): Promise<string[]> {
  const { configJsonSchema, agentJsonSchema } = await moduleOf<typeof schemas>(root, "config/json-schema.js");
  const lines = new Set<string>();
  for (const [file, whole] of Object.entries({ cluster: configJsonSchema(), agent: agentJsonSchema() })) {
    const definitions = whole["definitions"] as Record<string, JsonSchema>;
    const walk = (part: unknown, path: string): void => {
      if (typeof part !== "object") return;
      const schema = part as JsonSchema;
      lines.add(path);
      for (const choice of schema.enum ?? [schema.const])
        if (choice !== undefined) lines.add(`${path}: ${choice}`);
      if (schema.default !== undefined) lines.add(`${path}: ${JSON.stringify(schema.default)} by default`);
      if (schema.$ref !== undefined) walk(definitions[schema.$ref.replace("#/definitions/", "")], path);
      for (const form of schema.anyOf ?? []) walk(form, path);
      for (const [key, value] of Object.entries(schema.properties ?? {})) walk(value, `${path}.${key}`);
      walk(schema.additionalProperties, `${path}.NAME`);
      walk(schema.items, `${path}[]`);
    };
    walk(whole, file);
  }
  return [...lines];
}

/** The names of the values, methods and types that an entry point such as `pointsman/sim` exports. */
export async function exportsOf(root: string, entry: string): Promise<string[]> {
  const file = createRequire(join(root, "package.json")).resolve(entry);
  const values = (await import(pathToFileURL(file).href)) as Record<string, { readonly prototype?: object }>;
  const lists =
    readFileSync(file.replace(/js$/, "d.ts"), "utf8").match(/(?<=^export (type )?\{)[^}]*\}/gm) ?? [];
  return [
    ...Object.entries(values).flatMap(([name, value]) => [
      `${typeof value} ${name}`,
      ...Object.getOwnPropertyNames(value.prototype ?? {}).map((method) => `${name}.${method}`),
    ]),
    ...lists.flatMap((list) => list.match(/\w+(?=\s*[,}])/g) ?? []).map((name) => `declaration ${name}`),
  ];
}

/** The places of a JSON document (`groups[].group.mode`), each with the kinds of value that it has there. */
export type Places = ReadonlyMap<string, ReadonlySet<string>>;

/** Of one document, or of several as if they were one list. */
export function placesOf(value: unknown): Places {
  const places = new Map<string, Set<string>>();
  const walk = (each: unknown, at: string): void => {
    const kind = each === null ? "null" : Array.isArray(each) ? "list" : typeof each;
    places.set(at, (places.get(at) ?? new Set()).add(kind));
    if (Array.isArray(each)) for (const item of each) walk(item, `${at}[]`);
    else if (typeof each === "object" && each !== null)
      for (const [key, item] of Object.entries(each)) walk(item, `${at}.${key}`);
  };
  walk(value, "");
  return places;
}

/**
 * What a program misses that knows `before` and gets `now`: keys that are gone, or hold another kind of value. Where
 * there is nothing at the moment, an empty list or null, nobody can say what would hang from it.
 */
export function missed(before: Places, now: Places): string[] {
  return [...before].flatMap(([place, kinds]) => {
    const found = now.get(place);
    if (found === undefined) {
      const holder = place.replace(/\.[^.[\]]*$/, "");
      return holder !== place && now.get(holder)?.has("object") ? [place] : [];
    }
    const known = kinds.size === 1 && kinds.has("null") ? found : new Set([...kinds, "null"]);
    return [...found].filter((kind) => !known.has(kind)).map((kind) => `${place} is a ${kind}`);
  });
}
