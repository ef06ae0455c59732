/** Client-side names for unknown values from a newer witness; protobuf carries only their numbers. */

/** The kind of an unknown stream message. */
export const UNRECOGNIZED = "unrecognized";

/** The name of an unknown enum value, such as "unrecognized_17". */
export function unrecognizedValue(number: number): string {
  return `${UNRECOGNIZED}_${number}`;
}

/** The properties of a status that hold enums. Others may hold a user's text, which can look like an unknown value. */
const ENUM_PROPERTIES: ReadonlySet<string> = new Set(
  "action fence kind mode opinion plan reached role state status step verdict".split(" "),
);

/** Whether this enum value is unknown, or this part of a status contains one that is. */
export function hasUnrecognized(data: unknown): boolean {
  if (typeof data === "string") return /^unrecognized_-?\d+$/.test(data);
  if (typeof data !== "object" || data === null) return false;
  for (const key in data) {
    const value = (data as Record<string, unknown>)[key];
    if ((typeof value === "object" || ENUM_PROPERTIES.has(key)) && hasUnrecognized(value)) return true;
  }
  return false;
}
