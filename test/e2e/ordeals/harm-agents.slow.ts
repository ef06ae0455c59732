/** Reloads, restarts and crashes of agents do not take a healthy service from its clients. */
import { testEvents } from "./ordinary-events.js";

testEvents((name) => name.includes("agent"));
