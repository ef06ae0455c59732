/**
 * A gRPC target whose sockets all end with a signal, after which none is dialled.
 *
 * Closing a channel does neither. It leaves a connecting socket to the kernel, which retries a dead site for two
 * minutes, and waits for a frozen server to close a connected one. And addresses that the resolver delivers after the
 * close revive the channel, which then reconnects for ever.
 *
 * grpc-js passes a resolver's addresses to `net.connect` unchanged, so this resolver adds the signal to the addresses
 * from the usual one.
 */
import { type ChannelOptions, experimental } from "@grpc/grpc-js";

const SCHEME = "pointsman-abortable";
const LOCAL_SCHEME = "pointsman-abortable-unix";
const SIGNAL = "pointsman.signal";

class AbortableResolver implements experimental.Resolver {
  readonly #usual: experimental.Resolver;
  readonly #signal: AbortSignal;

  constructor(
    target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const signal: AbortSignal = options[SIGNAL];
    const withSignal = ({ addresses }: experimental.Endpoint): experimental.Endpoint => ({
      addresses: addresses.map((address) => ({
        ...address,
        // Given a signal that is aborted already, `net.connect` reports an error, but connects all the same.
        get signal(): AbortSignal {
          signal.throwIfAborted();
          return signal;
        },
      })),
    });
    this.#signal = signal;
    this.#usual = experimental.createResolver(
      target.scheme === LOCAL_SCHEME ? { ...target, scheme: "unix" } : { scheme: "dns", path: target.path },
      (found, ...rest) =>
        signal.aborted ||
        listener(found.ok ? { ok: true, value: found.value.map(withSignal) } : found, ...rest),
      options,
    );
  }

  static getDefaultAuthority({ scheme, path }: experimental.GrpcUri): string {
    return scheme === LOCAL_SCHEME ? "localhost" : path;
  }

  updateResolution(): void {
    if (!this.#signal.aborted) this.#usual.updateResolution();
  }

  destroy(): void {
    this.#usual.destroy();
  }
}

for (const scheme of [SCHEME, LOCAL_SCHEME]) experimental.registerResolver(scheme, AbortableResolver);

/** Target and options of a channel to `host:port` or `unix:PATH`; `signal` destroys its sockets. */
export function abortableTarget(
  address: string,
  signal: AbortSignal,
): { readonly target: string; readonly options: ChannelOptions } {
  const target = address.startsWith("unix:") ? address.replace("unix", LOCAL_SCHEME) : `${SCHEME}:${address}`;
  return { target, options: { [SIGNAL]: signal } };
}
