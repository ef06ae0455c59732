/** The real admin server over a backend that has a record kind, a role and a refusal code that no release knows. */
import { join } from "node:path";
import type { TestContext } from "node:test";
import { refuse } from "../../src/core/model/admin.js";
import type { ConfigBackend } from "../../src/protocol/admin/wire-config.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { EXPLANATION, record, SampleBackend, STATUS, WALL_MS } from "../witness/admin/samples.js";

export const NEW_RECORD = {
  ...record(5, 0),
  kind: "future_kind" as never,
  message: "something new happened",
};

/** Serves a port and a local socket until the test ends. */
export async function startNewerWitness(t: TestContext, config?: ConfigBackend) {
  const backend = Object.assign(new SampleBackend(), config && { config });
  backend.records = [NEW_RECORD];
  const tokens = [{ name: "ci", role: "future_role" as never, expiresWallMs: WALL_MS }];
  backend.answer = ({ kind }) => {
    if (kind === "status") return { kind, status: STATUS };
    if (kind === "explain") return { kind, explanation: { ...EXPLANATION, recent: [NEW_RECORD] } };
    if (kind === "access") return { kind, report: { tokens, revocations: [] } };
    return refuse("future_code" as never, "refused for a new reason");
  };
  const folder = temporaryDirectory("newer");
  const socket = join(folder, "admin.sock");
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log: SILENT_LOG,
    version: "9.0.0",
    local: { path: socket, name: "root" },
  });
  t.after(async () => {
    await server.close(0);
    removeDirectory(folder);
  });
  return { backend, port: `127.0.0.1:${server.port}`, socket };
}
