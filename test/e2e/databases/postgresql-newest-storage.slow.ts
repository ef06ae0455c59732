/** The newest PostgreSQL: restores and full disks. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
