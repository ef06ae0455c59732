/** Tab completion in a real bash. */
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { completesIn } from "./completion-fixture.js";

test(
  "bash completes commands, flags, choices and files",
  { skip: skipWithout("bash", "script") },
  (context) => completesIn(context, "bash --norc", "source <(pointsman completion bash)"),
);
