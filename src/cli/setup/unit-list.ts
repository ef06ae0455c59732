/** The question for a service's systemd units that run only at the primary. */
import { serviceSchema } from "../../config/agent-services.js";
import { refuse } from "./prompt.js";

export const UNITS_QUESTION = "Workers, timers or mounts that may run only at the primary (systemd units)?";

/** Full names, in the order in which they start. */
export function parseUnits(text: string): readonly string[] {
  if (text.trim().toLowerCase() === "none") return [];
  const words = text.split(/[\s,]+/).filter((word) => word !== "");
  const units = words.map((unit) => {
    const { data, error } = serviceSchema.safeParse({ unit });
    return (
      data?.unit ??
      refuse(
        `${JSON.stringify(unit)} ${error?.issues[0]?.message}. Give names such as shop-worker.service, or none.`,
      )
    );
  });
  return [...new Set(units)];
}
