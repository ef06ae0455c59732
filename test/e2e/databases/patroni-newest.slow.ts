/** The database cases on Patroni with the newest PostgreSQL. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
