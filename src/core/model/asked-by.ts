/** The `by` of a write, whose form docs/operate/access.md gives: the caller's login, and the name that it claimed. */

/** The login, and the claimed name unless that adds nothing. `max`: the greatest length. */
export function joinedNames(login: string, claimed: string, max: number): string {
  if (login.endsWith(`/${claimed}`)) return login;
  if (claimed === "root" && login.startsWith("local at ")) return login.replace("local", "root");
  const room = max - `${login} (says: )`.length;
  return `${login} (says: ${claimed.slice(0, room).replace(/\p{Surrogate}$/u, "")})`;
}

/** Whether a stored `by` is that of a caller who claimed this name. */
export function isAskedBy(by: string, claimed: string): boolean {
  if (claimed === "root" && by.startsWith("root at ")) return true;
  return by === claimed || by.endsWith(`/${claimed}`) || by.endsWith(`(says: ${claimed})`);
}
