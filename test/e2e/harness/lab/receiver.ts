/** A webhook's receiver: `node receiver.js PORT`. It sends its parent each message. */
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

createServer(async (request, response) => {
  process.send?.((await json(request)) as object);
  response.end();
}).listen(Number(process.argv[2]));
