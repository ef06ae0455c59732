/** The route contract on Knot; see update.contract.ts. */
import { routeContract } from "./update.contract.js";

routeContract("knot");
