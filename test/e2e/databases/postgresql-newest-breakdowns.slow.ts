/** The newest PostgreSQL: crashes, freezes and overload. */
import { testCasesOf } from "./suite.js";

testCasesOf(import.meta.url);
