/** The test files of each tier. */
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The folder `test` of this checkout. */
export const TEST_SOURCES: string = fileURLToPath(new URL("../../../test/", import.meta.url));

/** Sorted paths below `test`. Lists the sources, because `dist` keeps the output of moved or deleted files. */
export function testFiles(tiers: readonly string[]): string[] {
  return readdirSync(TEST_SOURCES, { recursive: true, encoding: "utf8" })
    .filter((file) => tiers.some((tier) => file.endsWith(`.${tier}.ts`)))
    .sort();
}
