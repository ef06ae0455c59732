/** The text in at most `max` UTF-16 units. It loses its middle, because its end may be the command to run. */
export function abridged(text: string, max: number): string {
  if (text.length <= max) return text;
  const half = Math.floor((max - 1) / 2);
  // Half a character (a lone surrogate) would come back from a snapshot as a different character.
  const start = text.slice(0, half).replace(/[\ud800-\udbff]$/, "");
  return `${start}…${text.slice(text.length - half).replace(/^[\udc00-\udfff]/, "")}`;
}
