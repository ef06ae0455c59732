/** Lost witnesses, short cuts and upgrades do not take a healthy service from its clients. */
import { testEvents } from "./ordinary-events.js";

testEvents((name) => !name.includes("agent"));
