/** Limits on what is read from the programs and files of a host, which may be damaged, endless or somebody else's. */

/** One order to `pointsman-exabgp`. A route with two IPv6 addresses takes 200. Unit: bytes. */
export const EXABGP_ORDER_BYTES_MAX = 4096;
/** How long an announcement may be ordered for. A lease lasts 10 minutes at most. Unit: ms. */
export const EXABGP_ROUTE_MS_MAX = 3_600_000;
/**
 * The list of announced routes that `pointsman-exabgp` leaves to the next process: one short line a group. Unit: bytes.
 */
export const EXABGP_ROUTES_BYTES_MAX = 1024 * 1024;

/** The epochs that an agent keeps. A group takes 160 at most, and stays in the file when it is gone. Unit: bytes. */
export const EPOCHS_BYTES_MAX = 16 * 1024 * 1024;

/** Of what `ip`, `arping` and `ping` print: ten addresses and their neighbours take 10 KB. Unit: bytes. */
export const TOOL_OUTPUT_BYTES_MAX = 1024 * 1024;
/** How long such a program may take. Those that wait are told to wait for one second. Unit: ms. */
export const TOOL_MS_MAX = 3000;
/** Of one answer of `nft`: the longest that is asked for has ten lines. Unit: characters. */
export const NFT_ANSWER_MAX = 1024 * 1024;
/** How long an answer of `nft` may take; a quiet machine takes 2 ms. Unit: ms. */
export const NFT_MS_MAX = 2000;
/** Of one answer of BIRD to `enable` or `disable`: two lines. Unit: characters. */
export const BIRD_ANSWER_MAX = 65_536;
/** How long BIRD or the helper of ExaBGP may take for an answer. Unit: ms. */
export const ROUTE_ANSWER_MS_MAX = 2000;

/**
 * Of the kernel's `/proc/timer_list`: the timers of one processor stand before the line that is looked for. Unit:
 * bytes.
 */
export const TIMER_LIST_BYTES_MAX = 65_536;

/** Of what a hook prints the end is kept, for the audit record. Unit: bytes. */
export const HOOK_OUTPUT_BYTES_MAX = 4096;
/**
 * A command that prints without end is read so much at a time, and then not for a while: 100 MB a second at most, more
 * than a chatty hook needs. Units: bytes, ms.
 */
export const OUTPUT_BURST = { bytes: 1024 * 1024, pauseMs: 10 } as const;
/** What goes wrong on a host is told in so many characters: it is logged, and sent to the witnesses. */
export const HOST_MESSAGE_MAX = 2000;

/** `nginx` or `ipvsadm` may take so long, and so may a reload of nginx. Unit: ms. */
export const BALANCER_TOOL_MS_MAX = 5000;

/** Of what `nginx` or `ipvsadm` prints, so much is read. Unit: bytes. */
export const BALANCER_OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/** So many orders for balancers may wait at one agent. */
export const BALANCER_ORDERS_MAX = 256;
