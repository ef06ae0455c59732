/**
 * Limits on the answers of products that move traffic: providers of DNS, balancers, a company's own API.
 */

/** Of an answer in words so much is read; people write a line, gateways a page. Unit: bytes. */
export const WORDS_BYTES_MAX = 64 * 1024;
/**
 * A list of records. Releases of PowerDNS that cannot be asked for one name give the whole zone: 137 bytes a name, 14
 * MB for 100,000 of them. Unit: bytes.
 */
export const LIST_BYTES_MAX = 16 * 1024 * 1024;
/**
 * A list up to this length is read in the witness's own thread: at worst it takes 1 ms there. One name has a few
 * hundred bytes. Unit: bytes.
 */
export const LIST_HERE_MAX = 16 * 1024;
/** What a thread that reads a longer list may hold; a whole zone of 16 MiB makes 100 MB. Unit: MB. */
export const LIST_MEMORY_MB = 256;
/** What Route 53 answers: at most 300 record sets, which have a few hundred bytes each. Unit: bytes. */
export const ROUTE53_BYTES_MAX = 2 * 1024 * 1024;
/** What HAProxy says of one backend: 600 bytes a server, so more than a thousand servers. Unit: bytes. */
export const HAPROXY_BYTES_MAX = 1024 * 1024;
/** The same in lines, two a server. */
export const HAPROXY_LINES_MAX = 5000;
