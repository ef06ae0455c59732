/** The host's listeners and their owners. Starts no program while the host has the same sockets. */
import { type PublicSocket, publicSockets } from "../host/public-sockets.js";
import { findOwners, type Listener } from "./owners.js";

export class KnownListeners {
  #sockets: readonly PublicSocket[] = [];
  #known: { readonly inodes: string; readonly listeners: readonly Listener[] } | null = null;

  /** Rejects when inconclusive. */
  async read(): Promise<readonly Listener[]> {
    const sockets = await publicSockets(this.#sockets);
    this.#sockets = sockets;
    const inodes = String(sockets.map(({ inode }) => inode).sort());
    if (this.#known?.inodes !== inodes) this.#known = { inodes, listeners: await findOwners(sockets) };
    return this.#known.listeners;
  }
}
