/**
 * A gRPC target whose connection attempt can be aborted.
 *
 * Closing a channel leaves a connecting socket to the kernel, which retries a dead site for two minutes and keeps the
 * process alive meanwhile. grpc-js passes a resolver's addresses to `net.connect` unchanged, so this resolver adds an
 * abort signal to the addresses from the default resolver.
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
