/**
 * Option parsing for the developer programs (`npm run sim`, `bench`, `prove`). `--help` prints the comment at the top
 * of the program's own file, which is the only description of its options. An unknown option prints the same text and
 * exits with code 2.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type ParseArgsConfig, parseArgs } from "node:util";

type Options = NonNullable<ParseArgsConfig["options"]>;
type Values<T extends Options> = ReturnType<typeof parseArgs<{ options: T }>>["values"];

/** The options given to the program whose `import.meta.url` is `program`; exits on `--help` and on usage errors. */
export function readOptions<const T extends Options>(program: string, options: T): Values<T> {
  return readArguments(program, options, false).values;
}

/** Like `readOptions`, for a program that also takes words that are not options. */
export function readArguments<const T extends Options>(
  program: string,
  options: T,
  allowPositionals = true,
): { readonly values: Values<T>; readonly positionals: readonly string[] } {
  try {
    const { values, positionals } = parseArgs({
      options: { ...options, help: { type: "boolean" } },
      allowPositionals,
    });
    if ((values as { readonly help?: boolean }).help !== true)
      return { values: values as Values<T>, positionals };
    console.log(helpOf(program));
    process.exit(0);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${helpOf(program)}`);
    process.exit(2);
  }
}

/** The first comment of a program, without its stars. It is read from the source, because the build drops comments. */
function helpOf(program: string): string {
  const source = fileURLToPath(program).replace(/^(.*)\/dist\/(.*)\.js$/, "$1/$2.ts");
  const [, comment = ""] = /^\/\*\*\n(.*?)\n? \*\//s.exec(readFileSync(source, "utf8")) ?? [];
  return comment.replace(/^ \* ?/gm, "");
}
