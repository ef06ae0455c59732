/** `npm run docs`: writes every generated page of the manual. */
import { mkdirSync, writeFileSync } from "node:fs";
import { ROOT } from "./markdown.js";
import { PAGES } from "./pages.js";

for (const [path, generate] of Object.entries(PAGES)) {
  const file = new URL(path, ROOT);
  mkdirSync(new URL(".", file), { recursive: true });
  writeFileSync(file, await generate());
  console.log(`wrote ${path}`);
}
