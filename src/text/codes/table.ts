/** The structure of one table of codes (cli/codes/page.ts lists all tables). */

/** One code, or several with the same meaning, and the cells of its row. */
export type CodeRow = readonly [codes: string | readonly string[], ...cells: string[]];

export interface CodeTable {
  readonly heading: string;
  /** It is a subsection of the preceding table. */
  readonly isSub?: true;
  /** The Markdown above the table, one sentence per line. */
  readonly text?: string;
  /** Headings of the cells after the code. */
  readonly columns: readonly string[];
  readonly rows: readonly CodeRow[];
}

export const MEANING = "meaning";
export const REMEDY = "what to do";
/** Whether a change that was sent may have taken effect. */
export const MAYBE = "may it have happened?";

/** A row for each code of a list in the source, which gives its meaning or all its cells. */
export function rowsOf(codes: Readonly<Record<string, string | readonly string[]>>): CodeRow[] {
  return Object.entries(codes).map(([code, cells]) => [code, ...[cells].flat()]);
}
