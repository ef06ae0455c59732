/** Makes the beginning of a JSON text readable: a health page often grows by a stack trace when it reports a fault. */

/** The members before the last comma, with all open brackets closed; "" if there are none. */
export function closeJsonPrefix(text: string): string {
  const closers: string[] = [];
  const marks: string[] = [];
  let [end, marksBeforeEnd, isInString] = [0, 0, false];
  for (let at = 0; at < text.length; at++) {
    const char = text.charAt(at);
    if (char === "\\") at++;
    else if (char === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (char === ",") [end, marksBeforeEnd] = [at, marks.length];
    else if ("{[]}".includes(char)) marks.push(char);
  }
  for (const mark of marks.slice(0, marksBeforeEnd)) {
    if (mark === "{") closers.push("}");
    else if (mark === "[") closers.push("]");
    else closers.pop();
  }
  return text.slice(0, end) + closers.reverse().join("");
}
