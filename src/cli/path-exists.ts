/** Whether something is at a path. What cannot be reached is not there. */
import { access } from "node:fs/promises";

export function isThere(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
