/** The route contract on BIND 9; see update.contract.ts. */
import { routeContract } from "./update.contract.js";

routeContract("bind");
