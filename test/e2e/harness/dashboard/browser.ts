/** Chromium as it is installed here, driven by playwright-core. CHROMIUM names another one. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Browser, chromium } from "playwright-core";

const PROGRAM =
  process.env["CHROMIUM"] ??
  (process.env["PATH"] ?? "")
    .split(":")
    .map((folder) => join(folder, "chromium"))
    .find((file) => existsSync(file));

/** Why there is no browser, or false. In CI that is a failure. */
export function skipBrowser(): string | false {
  return PROGRAM === undefined && process.env["CI"] !== "true" && "chromium is not installed";
}

export function launchBrowser(): Promise<Browser> {
  if (PROGRAM === undefined) throw new Error("install chromium, or name it in CHROMIUM");
  return chromium.launch({ executablePath: PROGRAM, args: ["--disable-gpu", "--disable-quic"] });
}
