/** The database cases on MariaDB. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
