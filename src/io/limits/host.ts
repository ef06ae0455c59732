/**
 * Hooks, programs and files of a host.
 *
 * Limits on what is read from a host's programs and files, which may be corrupt, endless or someone else's.
 */

/** Size of a request to `pointsman-exabgp`. A route with two IPv6 addresses takes 200 bytes. Unit: bytes. */
export const EXABGP_ORDER_BYTES_MAX = 4096;

/** Duration of one route announcement by `pointsman-exabgp`. A lease lasts at most 10 minutes. Unit: ms. */
export const EXABGP_ROUTE_MS_MAX = 3_600_000;

/**
 * Size of the list of announced routes that `pointsman-exabgp` keeps across restarts, with one short line per group.
 * Unit: bytes.
 */
export const EXABGP_ROUTES_BYTES_MAX = 1024 * 1024;

/**
 * Size of an agent's epoch file. Each group takes at most 160 bytes, and stays in the file after it is removed.
 * Unit: bytes.
 */
export const EPOCHS_BYTES_MAX = 16 * 1024 * 1024;

/** Size of the handover state that an agent leaves for its successor. Each group takes about 400 bytes. Unit: bytes. */
export const HANDOVER_BYTES_MAX = 4 * 1024 * 1024;

/** Output of `ip`, `arping` or `ping`. Ten addresses and their neighbours take 10 KB. Unit: bytes. */
export const TOOL_OUTPUT_BYTES_MAX = 1024 * 1024;

/** Time for a response from `ip`, `arping` or `ping`. The last two wait one second for a reply. Unit: ms. */
export const TOOL_MS_MAX = 3000;

/** Length of a response from `nft`. The longest lists the gate, with about 2,000 per group. Unit: characters. */
export const NFT_ANSWER_MAX = 8 * 1024 * 1024;

/** Time for a response from `nft`. An idle machine takes 2 ms. Unit: ms. */
export const NFT_MS_MAX = 2000;

/**
 * Time for a response from an `nft` or `ip` that keeps missing its limit, which doubles with each miss. Unit: ms.
 */
export const SLOW_TOOL_MS_MAX = 30_000;

/** Length of BIRD's response to `enable` or `disable`, normally two lines. Unit: characters. */
export const BIRD_ANSWER_MAX = 65_536;

/** Time for a response from BIRD or `pointsman-exabgp`. Unit: ms. */
export const ROUTE_ANSWER_MS_MAX = 2000;

/**
 * The part of the kernel's timer list (`/proc/timer_list`) that is read. Only one CPU's timers precede the line that is
 * needed. Unit: bytes.
 */
export const TIMER_LIST_BYTES_MAX = 65_536;

/** Hook output kept for the audit record (the last part). Unit: bytes. */
export const HOOK_OUTPUT_BYTES_MAX = 4096;

/** Throttles a command that prints endlessly to 100 MB a second, more than a verbose hook needs. */
export const OUTPUT_BURST = {
  /** Command output read in one burst. Unit: bytes. */
  bytes: 1024 * 1024,
  /** Pause between two bursts of command output. Unit: ms. */
  pauseMs: 10,
} as const;

/** Length of an error message about a host, which is logged and sent to the witnesses. Unit: characters. */
export const HOST_MESSAGE_MAX = 2000;

/** Run time of `nginx` or `ipvsadm`, and time for a reload of nginx. Unit: ms. */
export const BALANCER_TOOL_MS_MAX = 5000;

/** Output of `nginx` or `ipvsadm`. Unit: bytes. */
export const BALANCER_OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/** The end of nginx's error log that is searched for a failed reload. Unit: bytes. */
export const NGINX_LOG_BYTES_MAX = 256 * 1024;

/** Balancer commands queued at one agent. */
export const BALANCER_ORDERS_MAX = 256;
