/** Which site a standby's database follows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Upstream } from "../../../src/core/agent/database/upstream.js";
import { epoch, type SiteId } from "../../../src/core/base/ids.js";
import { A, B, C } from "../model/fixture.js";

test("no database follows a site that merely holds the ticket, and is not the source yet", () => {
  const wanted = (at: SiteId, site: SiteId): SiteId | null => {
    const source = { site, epoch: epoch(site === B ? 2 : 1), synced: [], token: 1 };
    const data = { isSynchronous: false, isLeaving: false, isOnHold: false, source };
    const reply = { group: "shop", held: null, over: epoch(1), serve: false, coming: null, primary: B, data };
    return new Upstream(at).wanted(reply, epoch(1));
  };
  for (const at of [A, C]) assert.deepEqual([wanted(at, A), wanted(at, B)], [null, B]);
});
