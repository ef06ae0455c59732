/** The web service: `node web.js SITE`. It answers with its `Work`, at /slow only after a while. */
import { createServer } from "node:http";
import { SLOW_MS, WEB_PORT, type Work } from "./requests.js";

const [site = "?"] = process.argv.slice(2);

createServer({ keepAliveTimeout: 75_000 }, (request, response) => {
  const fromMs = Date.now();
  const answer = (): void =>
    void response.end(JSON.stringify({ site, fromMs, toMs: Date.now() } satisfies Work));
  if (request.url === "/slow") setTimeout(answer, SLOW_MS);
  else answer();
}).listen(WEB_PORT, "0.0.0.0");
