/** How a kind of database is read from an agent's file. */
import type { z } from "zod";

export interface DatabaseKindConfig<D, Schema extends z.ZodType = z.ZodType> {
  readonly schema: Schema;
  build(written: z.output<Schema>): D;
}
