/**
 * Providers and balancers.
 *
 * Limits on the responses of products that move traffic: DNS providers, load balancers and in-house APIs.
 */

/** The part of a text response that is read. It is normally one line, or a gateway's error page. Unit: bytes. */
export const TEXT_RESPONSE_BYTES_MAX = 64 * 1024;

/**
 * Size of a list of records. PowerDNS releases that cannot filter by name return the whole zone: 137 bytes per name, or
 * 14 MB for 100,000 names. Unit: bytes.
 */
export const LIST_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Longest list that is parsed in the main thread, which takes at most 1 ms. One name takes a few hundred bytes.
 * Unit: bytes.
 */
export const LIST_INLINE_MAX = 16 * 1024;

/** Memory of the thread that parses longer lists. A 16 MiB zone needs 100 MB. Unit: MB. */
export const LIST_MEMORY_MB = 256;

/** Size of a response from Route 53, which has at most 300 record sets of a few hundred bytes each. Unit: bytes. */
export const ROUTE53_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Size of HAProxy's response about one backend. At 600 bytes per server, this allows for over a thousand servers.
 * Unit: bytes.
 */
export const HAPROXY_BYTES_MAX = 1024 * 1024;

/** Lines in a response from HAProxy, up to two per server. */
export const HAPROXY_LINES_MAX = 5000;
