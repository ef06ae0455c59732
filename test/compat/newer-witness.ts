/** The real admin server over a backend that has a role and a refusal code that no release knows. */
import type { TestContext } from "node:test";
import { refuse } from "../../src/core/model/admin.js";
import type { ConfigBackend } from "../../src/protocol/admin/wire-config.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { SampleBackend, STATUS, WALL_MS } from "../witness/admin/samples.js";

/** Serves a port until the test ends. */
export async function startNewerWitness(t: TestContext, config?: ConfigBackend) {
  const backend = Object.assign(new SampleBackend(), config && { config });
  const tokens = [{ name: "ci", role: "future_role" as never, expiresWallMs: WALL_MS }];
  backend.answer = ({ kind }) => {
    if (kind === "status") return { kind, status: STATUS };
    if (kind === "access") return { kind, report: { tokens, revocations: [] } };
    return refuse("future_code" as never, "refused for a new reason");
  };
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log: SILENT_LOG,
    version: "9.0.0",
  });
  t.after(() => server.close(0));
  return { backend, port: `127.0.0.1:${server.port}` };
}
