/**
 * A gRPC target whose connection can be given up.
 *
 * Closing a channel leaves a socket that is still connecting to the system, which tries a dead site for two minutes
 * and keeps the program alive for as long. grpc-js hands the addresses of a resolver to `net.connect` as they are, so
 * this resolver adds a signal to those of the usual one.
 */
import { type ChannelOptions, experimental } from "@grpc/grpc-js";

const SCHEME = "pointsman-abortable";
const SIGNAL = "pointsman.signal";

class AbortableResolver implements experimental.Resolver {
  readonly #usual: experimental.Resolver;

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const signal: AbortSignal = options[SIGNAL];
    const withSignal = ({ addresses }: experimental.Endpoint): experimental.Endpoint => ({
      addresses: addresses.map((address) => ({ ...address, signal })),
    });
    this.#usual = experimental.createResolver(
      { scheme: "dns", path },
      (found, ...rest) =>
        listener(found.ok ? { ok: true, value: found.value.map(withSignal) } : found, ...rest),
      options,
    );
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#usual.updateResolution();
  }

  destroy(): void {
    this.#usual.destroy();
  }
}

experimental.registerResolver(SCHEME, AbortableResolver);

/** Target and options of a channel to `host:port` or `unix:PATH`; `signal` destroys its TCP sockets. */
export function abortableTarget(
  address: string,
  signal: AbortSignal,
): { readonly target: string; readonly options: ChannelOptions } {
  if (address.startsWith("unix:")) return { target: address, options: {} };
  return { target: `${SCHEME}:${address}`, options: { [SIGNAL]: signal } };
}
