/**
 * Configuration files.
 *
 * Limits on the files that operators write: configurations, agent files, scenarios and fault plans. A configuration is
 * validated in a separate process.
 */

/** Size of a configuration or an agent's file. A cluster of 200 groups takes 200 KB. Unit: bytes. */
export const CONFIG_BYTES_MAX = 1024 * 1024;

/** Levels of nested lists and mappings. A complete configuration has ten. */
export const NESTING_MAX = 100;

/** YAML aliases (`*name`) in one file. Resolving each one searches all of them; typical files have a few dozen. */
export const ALIASES_MAX = 10_000;

/** Length of a file with its aliases expanded. This is twice what witnesses can send each other. Unit: characters. */
export const EXPANDED_LENGTH_MAX = 8 * 1024 * 1024;

/** Problems reported at once for one file. Any others are only counted. */
export const PROBLEMS_MAX = 50;

/** Problems reported with the same message, when a file has more than `PROBLEMS_MAX` problems. */
export const SIMILAR_PROBLEMS_MAX = 5;

/** Names that are listed, or searched for a near match, in an error about an unknown name. */
export const NAMES_SHOWN_MAX = 50;

/**
 * CPU time of the validation process. However busy the machine is, the worst 1 MiB input takes 19 s, a valid file with
 * 7,000 groups 10 s, and an ordinary file a third of a second. Unit: s.
 */
export const VALIDATION_CPU_S_MAX = 60;

/**
 * Memory of the validation process. A valid 1 MiB configuration needs a quarter of this, and 1 MiB of brackets nearly
 * all of it. Unit: MiB.
 */
export const VALIDATION_HEAP_MIB_MAX = 1024;

/**
 * Elapsed time of the validation process, on the first and the second attempt. A machine that is booting after a power
 * cut can be a hundred times slower than usual. Unit: ms.
 */
export const VALIDATION_MS_MAX: readonly number[] = [30_000, 600_000];

/** Size of the validation result: the configuration, or its problems. Unit: bytes. */
export const VALIDATION_RESULT_BYTES_MAX = 64 * 1024 * 1024;

/** Size of a scenario, or of a recorded run (fault plan) of the simulator, which writes a few KB. Unit: bytes. */
export const SCENARIO_BYTES_MAX = 16 * 1024 * 1024;

/** Size of a file with a secret. It holds one line, so a larger file is the wrong file. Unit: bytes. */
export const SECRET_FILE_BYTES_MAX = 4096;

/** Size of a file with a key, certificates or a token. A certificate takes under 2 KiB. Unit: bytes. */
export const TLS_FILE_BYTES_MAX = 64 * 1024;

/** Size of a `caFile`. An operating system's complete bundle takes under 1 MiB. Unit: bytes. */
export const CA_FILE_BYTES_MAX = 4 * 1024 * 1024;
