// Lets your browser view the demo's dashboard without a login, although the cluster requires TLS: this proxy presents a
// viewer's certificate for it. A viewer cannot act. Arguments: address, port, the dashboard's URL, identity file.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { request } from "node:https";
import { pipeline } from "node:stream";

const [address, port, dashboard, identityFile] = process.argv.slice(2);
const { hostname: host, port: dashboardPort } = new URL(dashboard);
const pem = readFileSync(identityFile);
// Any web page can point a name of its own at your machine, and would then read the dashboard (DNS rebinding).
const OWN_HOST = /^(localhost|127\.0\.0\.1)(:\d+)?$/;

createServer((incoming, outgoing) => {
  if (incoming.method !== "GET" || !OWN_HOST.test(incoming.headers.host ?? ""))
    return outgoing.writeHead(403).end("this address is only for viewing, at 127.0.0.1 or localhost\n");
  const options = { host, port: dashboardPort, path: incoming.url, key: pem, cert: pem, ca: pem };
  request(options, (answer) => {
    outgoing.writeHead(answer.statusCode, answer.headers);
    pipeline(answer, outgoing, () => {});
  })
    .on("error", ({ message }) => {
      if (outgoing.headersSent) outgoing.destroy();
      else outgoing.writeHead(502, { refresh: "2" }).end(`waiting for the witness: ${message}\n`);
    })
    .end();
}).listen(Number(port), address);
