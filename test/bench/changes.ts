/**
 * `npm run bench -- changes`: how long `pointsman config apply` takes to refuse 40,000 unknown keys, to add many
 * groups, and then to make one change to them. Prints one line of JSON.
 *
 *   --groups N   default 1000
 */
import { readOptions } from "../../sim/command-line.js";
import { applyLargeDocuments } from "./changes/large-documents.js";
import { count } from "./options.js";

const values = readOptions(import.meta.url, { groups: { type: "string", default: "1000" } });
const groups = count("groups", values.groups);
console.log(JSON.stringify({ groups, ...(await applyLargeDocuments(groups, { profile: "wan" })) }));
