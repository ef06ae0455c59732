/** The newest PostgreSQL: switchovers, failovers and rejoins with asynchronous replication. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
