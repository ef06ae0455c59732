/**
 * An expected failure of a server, a link or a secret; any other error that a driver throws is a bug.
 *
 * The key field is `maybeDone`: a change that was sent but not answered may have been applied, or may still be.
 */
export interface DriverErrorFacts {
  /** The request may have been carried out. Default: false. */
  readonly maybeDone?: boolean;
  /** The same request may succeed later without anyone changing anything. Default: false. */
  readonly retriable?: boolean;
  readonly cause?: unknown;
}

export class DriverError<Code extends string = string> extends Error {
  /** Stable; docs/reference/errors.md lists them. */
  readonly code: Code;
  readonly maybeDone: boolean;
  readonly retriable: boolean;

  constructor(
    code: Code,
    message: string,
    { maybeDone = false, retriable = false, cause }: DriverErrorFacts = {},
  ) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.maybeDone = maybeDone;
    this.retriable = retriable;
  }
}
