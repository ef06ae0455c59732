/** What a witness says of the Node that runs it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { http2Weakness } from "../../src/witness/main.js";

test("a Node whose HTTP/2 library a stranger can end is reported, with what to do; a mended one is not", () => {
  for (const nghttp2 of ["1.61.0", "1.68.0", ""])
    assert.match(http2Weakness({ nghttp2, node: "20.20.2" }) ?? "", /Node 20\.20\.2 .* newer one/);
  for (const nghttp2 of ["1.68.1", "1.70.0", "2.0.0"])
    assert.equal(http2Weakness({ nghttp2, node: "24.21.0" }), null);
});
