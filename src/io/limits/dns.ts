/**
 * Limits for DNS: what the embedded name server accepts from clients, and a route step from the name servers it asks.
 * Each bound lies above what honest ones bring.
 */

/** Bytes of a question: the longest name, EDNS with cookie, client subnet and padding, and TSIG take under 1,600. */
export const QUESTION_BYTES_MAX = 4096;
/** Additional records of a question: EDNS and one signature. */
export const QUESTION_ADDITIONALS_MAX = 2;

/**
 * Of each turn of the event loop, questions have so much together, over UDP and TCP; then elections and heartbeats
 * have theirs. One question takes 0.02 to 0.3 ms. Unit: ms.
 */
export const QUESTIONS_TURN_MS = 2;
/** Questions over UDP that wait for a turn, some 100 ms of work; resolvers ask again what is dropped. */
export const UDP_WAITING_MAX = 500;
/** Answers over UDP that the system has not taken yet. Unit: bytes. */
export const UDP_UNSENT_BYTES_MAX = 256 * 1024;
/**
 * The same answer to one public network (IPv4 /24, IPv6 /56), over UDP. The resolvers there keep what they were told
 * for its TTL. Unit: answers a second.
 */
export const SAME_ANSWERS_A_SECOND = 50;

/** TCP connections at a time. Resolvers come over UDP, and over TCP one by one with what does not fit. */
export const TCP_CONNECTIONS_MAX = 128;
/** Of these from one address (IPv6: one /64), above what a balancer in front keeps open. */
export const TCP_CONNECTIONS_OF_ONE_MAX = 32;
/**
 * A connection ends so long after its last whole question (RFC 7766 section 6.2.3 asks for a few seconds). Unit: ms.
 */
export const TCP_IDLE_MS = 10_000;
/** Answers that a connection has not read yet; then no more of its questions are taken. Unit: bytes. */
export const TCP_UNSENT_BYTES_MAX = 64 * 1024;

/**
 * Records of a message, all sections together. The largest answers that we ask for are the TXT records of a company's
 * main name, and a zone's NS records with their addresses.
 */
export const MESSAGE_RECORDS_MAX = 2000;
/**
 * Packets that answer no question of ours, until we ask over TCP, where nobody else can answer. Honest servers send
 * none; a few may be guesses of an attacker.
 */
export const UDP_WRONG_ANSWERS_MAX = 16;
/**
 * Name servers of one zone, by name and by address, that the verify step asks. Public zones have up to 13 with two
 * addresses each; an Active Directory domain has one for each of its controllers.
 */
export const ZONE_SERVERS_MAX = 400;
/** Between two questions to all of them together, on the average. Unit: ms. */
export const ZONE_QUESTION_MS = 5;

/** Addresses of a host that are tried for one connection; more of them are dialled at once than any service needs. */
export const ADDRESSES_MAX = 8;
