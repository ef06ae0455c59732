/** Limits on the files that operators write: configurations, agents' files, scenarios, plans of faults. */

/** A cluster of 200 groups takes 200 KB. Unit: bytes. */
export const DOCUMENT_BYTES_MAX = 1024 * 1024;
/** Lists and mappings in each other: a whole configuration has ten levels. */
export const NESTING_MAX = 100;
/** Aliases (`*name`) of one file. Each is looked up among all of them; people write a few dozen. */
export const ALIASES_MAX = 10_000;
/** A document with its aliases written out; witnesses could send each other half of it. Unit: characters. */
export const EXPANDED_LENGTH_MAX = 8 * 1024 * 1024;
/** So many problems of a file are told, and how many more there are: nobody mends more in one go. */
export const PROBLEMS_MAX = 50;
/** Where there are more problems than that, so many with the same message are told. */
export const PROBLEMS_ALIKE_MAX = 5;
/** So many names are listed or searched for a near one when a name is unknown; clusters have a few. */
export const NAMES_SHOWN_MAX = 50;

/**
 * What the process that judges a configuration may use of a processor: the worst text of 1 MiB takes 19, a
 * good one with 6,500 groups 4, an ordinary one a third of a second, on however busy a machine. Unit: s.
 */
export const JUDGE_CPU_S_MAX = 60;
/** And of memory: a good configuration of 1 MiB takes a quarter of it, 1 MiB of brackets nearly all. Unit: MiB. */
export const JUDGE_HEAP_MIB_MAX = 1024;
/**
 * How long that process may take by the clock, and how long when it is tried again: a machine that comes up after a
 * power cut may be a hundred times slower than usual. Unit: ms.
 */
export const JUDGE_MS_MAX: readonly number[] = [30_000, 600_000];
/** What that process says: the configuration, or what is wrong with it. Unit: bytes. */
export const JUDGE_ANSWER_BYTES_MAX = 64 * 1024 * 1024;
/** A scenario, or a plan of faults: the simulator writes a few KB. Unit: bytes. */
export const SCENARIO_BYTES_MAX = 16 * 1024 * 1024;
/** A file with a secret: it holds one line, and more is another file. Unit: bytes. */
export const SECRET_FILE_BYTES_MAX = 4096;

/** A file with a key, certificates or a token; a certificate has less than 2 KiB. Unit: bytes. */
export const TLS_FILE_BYTES_MAX = 64 * 1024;
/** A `caFile`; the bundle of a whole system has less than 1 MiB. Unit: bytes. */
export const CA_FILE_BYTES_MAX = 4 * 1024 * 1024;
