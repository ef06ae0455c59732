/** A hook or a check can print a secret that this witness has not needed yet, so all are read in advance. */

import type { ClusterConfig } from "../../core/model/config.js";
import type { SecretRef } from "../../kinds/spec.js";
import { usesIn } from "../allow/uses.js";
import { withDeadline } from "../deadline.js";
import { protectStored } from "./secret.js";

const refsByConfig = new WeakMap<ClusterConfig, readonly SecretRef[]>();
/** Maximum wait for a file system that hangs. Unit: ms. */
const WAIT_MS = 1000;
/** One file is read at a time, so that such a file system cannot take the threads that storage needs. */
const waiting = new Set<SecretRef>();
let reading: Promise<void> = Promise.resolve();

/** Makes the current values of the configuration's secrets known to the redaction. Never rejects. */
export async function protectSecretsOf(config: ClusterConfig): Promise<void> {
  const refs = refsByConfig.get(config) ?? refsOf(config);
  refsByConfig.set(config, refs);
  const isIdle = waiting.size === 0;
  for (const ref of refs) waiting.add(ref);
  if (isIdle) reading = readWaiting();
  await withDeadline(reading, WAIT_MS, undefined);
}

async function readWaiting(): Promise<void> {
  for (const ref of waiting) {
    await protectStored(ref);
    waiting.delete(ref);
  }
}

function refsOf(config: ClusterConfig): readonly SecretRef[] {
  const byPlace = new Map<string, SecretRef>();
  for (const use of usesIn(config)) if (use.kind === "secret") byPlace.set(use.place, use.ref as SecretRef);
  // The others are credentials that a driver finds by itself.
  return [...byPlace.values()].filter(({ kind }) => kind === "file" || kind === "env");
}
