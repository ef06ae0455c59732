/** Keeps tests, and the processes that they start, away from the machine's own proxy. */
export function clearProxyVariables(): void {
  for (const name of Object.keys(process.env))
    if (/^(https?|all|grpc|no)_proxy$/i.test(name)) delete process.env[name];
}
