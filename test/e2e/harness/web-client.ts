/**
 * A client of the web service: `node web-client.js URL`. It connects anew every 20 ms and prints the site that answers,
 * once a run. It ends with its input.
 */
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const [url = ""] = process.argv.slice(2);

/** The site whose service answered, or null when nobody did. */
function answerOf(): Promise<string | null> {
  return new Promise((resolve) => {
    const request = get(url, { agent: false, timeout: 2000 }, (response) => {
      let text = "";
      response.on("data", (chunk) => {
        text += chunk;
      });
      response.on("error", () => resolve(null));
      response.on("close", () => resolve(/"service":"([ab])\//.exec(text)?.[1] ?? null));
    });
    request.on("timeout", () => request.destroy());
    request.on("error", () => resolve(null));
  });
}

process.stdout.on("error", () => process.exit(0));
process.stdin.on("end", () => process.exit(0)).resume();
for (let last = ""; ; await sleep(20)) {
  const site = await answerOf();
  if (site === null || site === last) continue;
  last = site;
  process.stdout.write(`${site}\n`);
}
