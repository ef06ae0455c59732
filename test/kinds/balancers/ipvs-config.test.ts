/** Which servers may go without a port. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ipvs } from "../../../src/kinds/balancers/ipvs/config.js";
import { nginx } from "../../../src/kinds/balancers/nginx/config.js";

test("a server needs no port only where IPVS keeps the client's", () => {
  for (const a of ["10.1.0.11", "10.1.0.11:0 weight=2", "[2001:db8::1]", "[2001:db8::1]:0"]) {
    const servers = { a };
    for (const service of [{ fwmark: 7 }, { tcp: "10.0.0.50:0" }])
      assert.equal(ipvs.schema.parse({ ...service, servers }).servers["a"]?.[0]?.port, 0);
    assert.match(String(ipvs.schema.safeParse({ tcp: "10.0.0.50:80", servers }).error), /without a port/);
    assert.match(String(nginx.schema.safeParse({ file: "/shop.conf", servers }).error), /with a port/);
  }
  assert.match(
    String(ipvs.schema.safeParse({ tcp: "10.0.0.50", servers: { a: "10.1.0.11:80" } }).error),
    /with a port/,
  );
  assert.match(
    String(ipvs.schema.safeParse({ tcp: "10.0.0.50:80", servers: { a: "web", b: null } }).error),
    /not an IP/,
  );
});
