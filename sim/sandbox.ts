/**
 * Runs the code under test without access to the machine's clocks, random numbers, timers and promise jobs, so that a
 * run can be repeated. Using one throws an error that says so.
 */
const HIDDEN: readonly (readonly [object: object, name: string])[] = [
  [globalThis, "Date"],
  [globalThis, "performance"],
  [globalThis, "crypto"],
  [globalThis, "setTimeout"],
  [globalThis, "setInterval"],
  [globalThis, "setImmediate"],
  [globalThis, "queueMicrotask"],
  [Math, "random"],
  [Promise.prototype, "then"],
  [process, "nextTick"],
  [process, "hrtime"],
];

let isInside = false;

/** `run` must be synchronous. Entering and leaving discard optimised code, so put many runs into one outer call. */
export function inSandbox<T>(run: () => T): T {
  if (isInside) return run();
  const before = HIDDEN.map(([object, name]) => Object.getOwnPropertyDescriptor(object, name));
  for (const [object, name] of HIDDEN) {
    const get = (): never => {
      throw new Error(`${name} is not available in a simulation: pass it in as an input`);
    };
    Object.defineProperty(object, name, { get, configurable: true });
  }
  isInside = true;
  try {
    return run();
  } finally {
    isInside = false;
    for (const [i, [object, name]] of HIDDEN.entries()) {
      const descriptor = before[i];
      if (descriptor === undefined) Reflect.deleteProperty(object, name);
      else Object.defineProperty(object, name, descriptor);
    }
  }
}
