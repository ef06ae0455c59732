/**
 * What each part of the list of codes consists of (page.ts has the whole).
 */

/** One code, or several that mean the same, and what the columns say of it. */
export type CodeRow = readonly [codes: string | readonly string[], ...cells: string[]];

export interface CodeTable {
  readonly heading: string;
  /** It belongs to the part before it. */
  readonly isSub?: true;
  /** What stands above the table, in Markdown; a sentence a line. */
  readonly text?: string;
  /** Headings of the cells after the code. */
  readonly columns: readonly string[];
  readonly rows: readonly CodeRow[];
}

export const MEANING = "meaning";
export const REMEDY = "what to do";
/** Of a change that was sent. */
export const MAYBE = "may it have happened?";

/** A row for each code of a list in the source, with what to do about it where that is said apart. */
export function rowsOf<Code extends string>(
  meanings: Readonly<Record<Code, string>>,
  remedies?: Readonly<Record<Code, string>>,
): CodeRow[] {
  return (Object.keys(meanings) as Code[]).map((code) =>
    remedies === undefined ? [code, meanings[code]] : [code, meanings[code], remedies[code]],
  );
}
