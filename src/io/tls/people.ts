/**
 * The newest certificate that each person has used at this witness, so that its expiry is announced even if its holder
 * stays away until an incident. The file only feeds warnings: losing it harms nothing else.
 */
import { readFile } from "node:fs/promises";
import { isCount } from "../../core/base/ids.js";
import { replaceFile } from "../files.js";
import { PEOPLE_MAX } from "../limits/tcp-ports.js";
import { isOwnAuthority } from "./chain.js";
import { DAY_MS, type Identity } from "./verify.js";

export class People {
  readonly #path: string | null;
  readonly #known = new Map<string, Identity>();
  /** Resolves when the file has everybody who was seen, or could not be written. */
  saved: Promise<void> = Promise.resolve();

  /** Without a path, they are forgotten at a restart. */
  constructor(path: string | null = null) {
    this.#path = path;
  }

  /** Never rejects. */
  static async open(path: string): Promise<People> {
    const people = new People(path);
    try {
      const stored: readonly Identity[] = JSON.parse(await readFile(path, "utf8"));
      for (const one of stored.filter(isIntact)) people.#known.set(one.name, one);
    } catch {
      // The next login rewrites the file.
    }
    return people;
  }

  /** Leaves out those that a company's CA issued for a shift or a job: they are meant to run out. */
  get all(): Identity[] {
    return [...this.#known.values()].filter(
      (one) => one.chain.some(isOwnAuthority) || one.expiresWallMs - one.issuedWallMs > 7 * DAY_MS,
    );
  }

  onSeen(identity: Identity): void {
    const known = this.#known.get(identity.name);
    if (known !== undefined && !isNewer(identity, known)) return;
    this.#known.delete(identity.name);
    this.#known.set(identity.name, identity);
    const [oldest = ""] = this.#known.keys();
    if (this.#known.size > PEOPLE_MAX) this.#known.delete(oldest);
    const path = this.#path;
    if (path === null) return;
    this.saved = this.saved
      .then(() => replaceFile(path, JSON.stringify([...this.#known.values()])))
      .catch(() => {});
  }
}

/** `tls replace-ca` keeps a certificate's dates, so the CA's end breaks the tie. */
function isNewer(one: Identity, other: Identity): boolean {
  const byAuthority = one.authority.expiresWallMs - other.authority.expiresWallMs;
  return (
    (one.issuedWallMs - other.issuedWallMs || byAuthority || one.expiresWallMs - other.expiresWallMs) > 0
  );
}

function isIntact({ name, chain, authority, issuedWallMs, expiresWallMs, warnWallMs }: Identity): boolean {
  return (
    Array.isArray(chain) &&
    [name, authority.name, ...chain].every((text) => typeof text === "string") &&
    [issuedWallMs, expiresWallMs, warnWallMs, authority.expiresWallMs, authority.warnWallMs ?? 0].every(
      isCount,
    )
  );
}
