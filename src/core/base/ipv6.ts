/** A valid IPv6 address without a zone index, in any spelling, as 32 lower-case hex digits. */
export function ipv6Hex(address: string): string {
  const [head = "", tail] = address.split("::");
  const words = (part: string): string[] =>
    part
      .split(":")
      .filter((word) => word !== "")
      .flatMap((word) => {
        if (!word.includes(".")) return [word.padStart(4, "0")];
        const bytes = word.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"));
        return [bytes.slice(0, 2).join(""), bytes.slice(2).join("")];
      });
  const front = words(head);
  const back = tail === undefined ? [] : words(tail);
  const zeros = Array.from({ length: 8 - front.length - back.length }, () => "0000");
  return [...front, ...zeros, ...back].join("").toLowerCase();
}
