/** A logger that keeps its lines for a test to inspect. */
import type { StructuredLog } from "../../../src/io/log/levels.js";

/** Every line of a transport, in order. */
export class MemoryLog implements StructuredLog {
  readonly lines: { level: string; fields: object; message: string }[] = [];
  debug = this.#at("debug");
  info = this.#at("info");
  warn = this.#at("warn");
  error = this.#at("error");
  #at(level: string) {
    return (fields: object, message: string): void => {
      this.lines.push({ level, fields, message });
    };
  }
}
