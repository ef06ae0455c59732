/** The reader of `nginx -T`, with syntax and modules that the tests of a real nginx do not have. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDump } from "../../../src/kinds/balancers/nginx/dump.js";
import { upstreamFindings } from "../../../src/kinds/balancers/nginx/upstreams.js";

const OUTPUT = `# configuration file /n/nginx.conf:
stream {
  log_format odd "} \\" ; upstream" \${a}b#c;
  upstream shop {
    balancer_by_lua_block { -- it's a }
      local t = { "}", [[ } ]] }; return #t }
    include ./own.conf; include /n/[!x]?.conf;
  }
  upstream other { server 10.0.0.8:1; }
  server { proxy_nginx: [warn] from the other pipe
pass SHOP; }
}
# configuration file /n/./own.conf:
server 10.0.0.1:1;
# configuration file /n/ab.conf:
server 10.0.0.2; server\r\n "10.0.0.9:1";
# configuration file /n/xb.conf:
server 10.0.0.7:1;
`;

async function findingsIn(output: string): Promise<string[]> {
  const servers = [{ site: "b", host: "10.0.0.2", port: 80, parameters: [] }];
  return upstreamFindings(await parseDump(output), { file: "/n/own.conf", servers }, "b").map(
    ({ message }) => message,
  );
}

test("quotes, Lua, patterns and warnings neither hide a server nor invent one", async () => {
  assert.match(
    (await findingsIn(OUTPUT)).join("\n"),
    /^upstream shop also has `server 10.0.0.9:1` in \/n\/ab.conf.*$/,
  );
});

test("damaged output, or a file that includes itself, does not stop the reader", async () => {
  for (let at = 0; at < OUTPUT.length; at++)
    for (const rest of ["", OUTPUT.slice(at + 1), `;include *;${OUTPUT.slice(at)}`])
      await assert.doesNotReject(findingsIn(OUTPUT.slice(0, at) + rest));
});
