/** Whether a path exists. An inaccessible path counts as absent. */
import { access } from "node:fs/promises";

export function pathExists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
