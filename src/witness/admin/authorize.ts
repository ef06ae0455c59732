/**
 * Checks the caller's role (roles.ts) before a handler sees a call, and for as long as it is open.
 */

import { type Metadata, ServerInterceptingCall, type ServerInterceptor } from "@grpc/grpc-js";
import type { CallerRole } from "../../core/model/access.js";
import type { Refusal } from "../../core/model/admin.js";
import type { Caller } from "../../io/tls/logins.js";
import { toGrpcStatus } from "../../protocol/admin/grpc-status.js";
import { roleFor } from "./roles.js";

/** `remote`: `address:port`, or "unknown". `authorization`: that header, or empty. */
export type CheckCaller = (remote: string, authorization: string, needed: CallerRole) => Caller | Refusal;

/** How often an idle stream is checked. Unit: ms. */
const RECHECK_MS = 1000;

const callers = new WeakMap<Metadata, Caller>();

/** The caller of the call with this metadata. */
export function callerOf(metadata: Metadata): Caller {
  return callers.get(metadata) ?? { kind: "caller", name: "unknown", role: "heartbeat" };
}

/** Ends a call if `check` refuses it. */
export function authorizing(check: CheckCaller): ServerInterceptor {
  return (method, call) => {
    const needed = roleFor(method.path);
    if (needed === null) return new ServerInterceptingCall(call);
    const remote = call.getPeer();
    let authorization = "";
    let isOver = false;
    let timer: NodeJS.Timeout | undefined;
    /** Null: the call has been ended. */
    const admit = (): Caller | null => {
      if (isOver) return null;
      const found = check(remote, authorization, needed);
      if (found.kind === "caller") return found;
      isOver = true;
      call.sendStatus(toGrpcStatus(found));
      return null;
    };
    return new ServerInterceptingCall(call, {
      start: (begin) =>
        begin({
          onReceiveMetadata: (metadata, next) => {
            authorization = String(metadata.get("authorization")[0] ?? "");
            const caller = admit();
            if (caller === null) return;
            callers.set(metadata, caller);
            if (method.responseStream) timer = setInterval(admit, RECHECK_MS).unref();
            next(metadata);
          },
          onReceiveMessage: (message, next) => {
            if (!method.requestStream || admit() !== null) next(message);
          },
          // A client may begin a call and send its end after a revocation.
          onReceiveHalfClose: (next) => {
            if (admit() !== null) next();
          },
          onCancel: () => {
            isOver = true;
            clearInterval(timer);
          },
        }),
      // Always send the response to a write: a refusal would claim that nothing was done.
      sendMessage: (message, next) => {
        if (!method.responseStream || admit() !== null) next(message);
      },
    });
  };
}
