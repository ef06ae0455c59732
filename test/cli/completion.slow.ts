/** Tab completion in a real zsh and fish. */
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { completesIn } from "./completion-fixture.js";

const COMPINIT = "autoload compinit; compinit -uD";

test("zsh completes with the sourced script", { skip: skipWithout("zsh", "script") }, (context) =>
  completesIn(context, "zsh -f", `${COMPINIT}; source <(pointsman completion zsh)`),
);

test(
  "zsh completes with the installed script, from the first Tab",
  { skip: skipWithout("zsh", "script") },
  (context) =>
    completesIn(
      context,
      "zsh -f",
      `pointsman completion zsh > bin/_pointsman; fpath=(~/bin $fpath); ${COMPINIT}`,
    ),
);

test(
  "fish completes commands, flags, choices and files",
  { skip: skipWithout("fish", "script") },
  (context) => completesIn(context, "fish", "pointsman completion fish | source"),
);
