/**
 * Serializes a status piece by piece, since it can have megabytes. Protobuf reads concatenated messages as one, with
 * their lists joined, so a client sees no difference.
 */
import type { MessageTypeDefinition } from "@grpc/proto-loader";
import { mapEach, type Work } from "../../core/base/work.js";
import type { StatusReport } from "../../core/model/admin.js";
import type { WireObject } from "../protobuf/codec.js";
import { adminPackage } from "./proto.js";
import { groupReport, recordedObservation, statusReport, witnessRecord } from "./wire.js";

/** The key of `StatusReport.witnesses`: field 8, with a length. */
const WITNESSES_KEY = (8 << 3) | 2;

export function* statusBytes({ witnesses, groups, ...rest }: StatusReport): Work<Buffer> {
  const head = bytesOf("StatusReport", statusReport.encode({ ...rest, witnesses: [], groups: [] }));
  const records: Buffer[] = [];
  for (const record of witnesses) {
    const own = bytesOf("WitnessRecord", witnessRecord.encode({ ...record, observations: {} }));
    const observations = yield* mapEach(Object.entries(record.observations), ([target, seen]) =>
      bytesOf("WitnessRecord", { observations: [{ target, ...recordedObservation.encode(seen) }] }),
    );
    const body = Buffer.concat([own, ...observations]);
    records.push(Buffer.from([WITNESSES_KEY, ...varint(body.length)]), body);
  }
  const reports = yield* mapEach(groups, (one) =>
    bytesOf("StatusReport", { groups: [groupReport.encode(one)] }),
  );
  return Buffer.concat([head, ...records, ...reports]);
}

function bytesOf(type: "StatusReport" | "WitnessRecord", wire: WireObject): Buffer {
  const definition = adminPackage()[`pointsman.v1.${type}`] as MessageTypeDefinition<WireObject, WireObject>;
  return definition.serialize(wire);
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}
