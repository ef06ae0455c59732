/** What a client calls a value that a newer witness sent without a name: protobuf carries only numbers. */

/** The kind of an unknown stream message. */
export const UNRECOGNIZED = "unrecognized";

/** The name of an unknown enum value, such as "unrecognized_17". */
export function unrecognizedValue(number: number): string {
  return `${UNRECOGNIZED}_${number}`;
}

/** Whether there is an unknown enum value anywhere in this part of an answer. */
export function hasUnrecognized(data: unknown): boolean {
  if (typeof data === "string") return /^unrecognized_-?\d+$/.test(data);
  return typeof data === "object" && data !== null && Object.values(data).some(hasUnrecognized);
}
