/**
 * The service whose address moves: `node service.js NAME PORT [HTTP_PORT]`. Whoever connects is told the name, and that
 * is all. At HTTP_PORT it has a health page.
 */
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";

const [name = "?", port = "80", httpPort] = process.argv.slice(2);
const server = createServer((socket) => {
  socket.on("error", () => {});
  socket.end(`${name}\n`);
});
server.listen(Number(port), "0.0.0.0");
if (httpPort !== undefined)
  createHttpServer((_, response) => response.end("ok\n")).listen(Number(httpPort), "0.0.0.0");
