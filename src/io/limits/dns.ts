/**
 * DNS.
 *
 * Limits on the queries that the embedded name server accepts, and on the responses of the name servers that Pointsman
 * queries.
 */

/**
 * Size of a query to the embedded name server. The longest name, EDNS (with cookie, client subnet and padding) and TSIG
 * together take under 1,600 bytes. Unit: bytes.
 */
export const QUESTION_BYTES_MAX = 4096;

/** Additional records in a query: EDNS and one signature. */
export const QUESTION_ADDITIONALS_MAX = 2;

/**
 * Time spent on UDP and TCP queries in each turn of the event loop, before elections and heartbeats get their turn. One
 * query takes 0.02 to 0.3 ms. Unit: ms.
 */
export const QUESTIONS_TURN_MS = 2;

/** Queued UDP queries, about 100 ms of work. More are dropped, and resolvers retry them. */
export const UDP_WAITING_MAX = 500;

/** UDP responses that the operating system has not yet accepted for sending. Unit: bytes. */
export const UDP_UNSENT_BYTES_MAX = 256 * 1024;

/**
 * Identical UDP responses per second to one public network (IPv4 /24, IPv6 /56). Legitimate resolvers cache a response
 * for its TTL.
 */
export const SAME_ANSWERS_A_SECOND = 50;

/** Open TCP connections to the embedded name server. Resolvers use TCP only for responses that do not fit in UDP. */
export const TCP_CONNECTIONS_MAX = 128;

/** TCP connections from one address (IPv6: one /64). A load balancer in front keeps fewer open. */
export const TCP_CONNECTIONS_OF_ONE_MAX = 32;

/**
 * Idle timeout of a TCP connection, counted from its last complete query. RFC 7766 section 6.2.3 recommends a few
 * seconds. Unit: ms.
 */
export const TCP_IDLE_MS = 10_000;

/** Unread responses on one TCP connection. Above this, no more of its queries are read. Unit: bytes. */
export const TCP_UNSENT_BYTES_MAX = 64 * 1024;

/**
 * Records in a response from another name server, across all sections. The largest responses expected are the TXT
 * records of a company's main domain, and a zone's NS records with their addresses.
 */
export const MESSAGE_RECORDS_MAX = 2000;

/**
 * UDP responses that match no query, before the query is repeated over TCP, where a third party cannot answer.
 * Legitimate servers send none; they may be an attacker's guesses.
 */
export const UDP_WRONG_ANSWERS_MAX = 16;

/**
 * Name servers of one zone that the `verify` step queries, counted by name and by address. Public zones have up to 13,
 * with two addresses each; an Active Directory domain has one per domain controller.
 */
export const ZONE_SERVERS_MAX = 400;

/** Average time between two queries to a zone's name servers, across all of them. Unit: ms. */
export const ZONE_QUESTION_MS = 5;

/** Addresses of one host that are tried when opening a connection of any kind, not only DNS. */
export const ADDRESSES_MAX = 8;
