/** Logs the proxies at the start: a variable may be inherited without the operator knowing of it. */
import type { Log } from "../io/log/log.js";
import { ProxyError, readProxy, viaText } from "../io/net/proxy-settings.js";

export function logProxies(log: Log): void {
  for (const scheme of ["https", "http"] as const) {
    const proxy = readProxy(scheme, process.env);
    const what = `${scheme}:// webhooks, notifications and DNS providers outside NO_PROXY`;
    if (proxy instanceof ProxyError)
      log.error({ code: "api_unreachable" }, `${what} cannot be reached, because ${proxy.message}`);
    else if (proxy !== null)
      log.info({ event: "proxy" }, `${what} are reached${viaText(proxy)} (${proxy.variable})`);
  }
}
