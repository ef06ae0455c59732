/** The program that confined.ts starts. It takes the arguments of `checkAgent`, and prints the result as JSON. */
import { checkAgentHere } from "./agent.js";

const [, , file = "", isFirst] = process.argv;
const check = await checkAgentHere(file, isFirst === "true");
// The tools that are kept running would keep this process alive.
process.stdout.write(JSON.stringify(check), () => process.exit(0));
