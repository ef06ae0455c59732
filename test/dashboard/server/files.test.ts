/** The files of the dashboard's page: few and small, nothing from elsewhere, and text that can be read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadPageFiles } from "../../../src/dashboard/server/files.js";

const { byPath, release } = await loadPageFiles("1");

test("a page loads at most 13 files of 60 KB together, all from its own witness", () => {
  const html = String(byPath.get("/")?.plain);
  const paths = new Set([
    "/",
    ...[...html.matchAll(/(?:href|src)="([^"]*)"/g)].map(([, name]) => `/${name}`),
  ]);
  const files = [...paths].map((path) => byPath.get(path) ?? assert.fail(`${path} is not served`));
  assert.ok(files.length <= 13, `${files.length} files`);
  assert.ok(files.reduce((sum, { gzipped }) => sum + gzipped.length, 0) <= 60_000);
  for (const { plain } of files) {
    for (const [, from = ""] of String(plain).matchAll(/^(?:import|export) .* from "(.*)";$/gm))
      assert.ok(paths.has(from.slice(1)), from);
  }
});

test("another version is another release, so that open pages load it", async () => {
  assert.notEqual((await loadPageFiles("2")).release, release);
});

test("text has a contrast of 4.5 to 1 or more, light and dark", () => {
  const css = String(byPath.get("/style.css")?.plain);
  const luminance = (name: string, isDark: boolean): number => {
    const colours = new RegExp(`--${name}: [^;]*`).exec(css)?.[0].match(/#\w{6}/g) ?? assert.fail(name);
    const hex = colours.at(isDark ? -1 : 0) ?? "";
    return [0.2126, 0.7152, 0.0722].reduce((sum, weight, at) => {
      const part = Number.parseInt(hex.slice(1 + 2 * at, 3 + 2 * at), 16) / 255;
      return sum + weight * (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4);
    }, 0);
  };
  // Each rule that sets both; and each colour that is set alone, on the two backgrounds of the page.
  const pairs = [...css.matchAll(/\{([^{}]*)\}/g)].flatMap(([, rule = ""]) => {
    const text = /\scolor: var\(--([\w-]+)\)/.exec(rule)?.[1];
    const ground = /\sbackground:[^;]*var\(--([\w-]+)\);/.exec(rule)?.[1];
    return text === undefined
      ? []
      : (ground === undefined ? ["paper", "panel"] : [ground]).map((one) => [text, one] as const);
  });
  assert.ok(pairs.length > 50, `${pairs.length} pairs`);
  for (const [text, ground] of pairs) {
    for (const isDark of [false, true]) {
      const both = [luminance(text, isDark) + 0.05, luminance(ground, isDark) + 0.05];
      const contrast = Math.max(...both) / Math.min(...both);
      assert.ok(
        contrast >= 4.5,
        `${text} on ${ground}, ${isDark ? "dark" : "light"}: ${contrast.toFixed(2)}`,
      );
    }
  }
});
