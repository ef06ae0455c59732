/** The lab's mail server: `node mail.js DIRECTORY`. It appends each mail to mail.log, as JSON. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { type Mail, startMailServer } from "../../../support/mail-server.js";
import { MAIL_SERVER } from "./addresses.js";

export type LoggedMail = Mail & { readonly at: string };

const [directory = ""] = process.argv.slice(2);
const { mails } = await startMailServer(directory, { authOptional: true }, MAIL_SERVER);
let logged = 0;
setInterval(() => {
  for (const mail of mails.slice(logged))
    appendFileSync(join(directory, "mail.log"), `${JSON.stringify({ at: new Date(), ...mail })}\n`);
  logged = mails.length;
}, 50);
