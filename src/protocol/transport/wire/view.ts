/** A witness's view of the targets, as sent to the other witnesses. */
import type {
  Discovery,
  Evidence,
  NumberedGroupView,
  Observation,
  ServingSign,
  UnheardSite,
  View,
  ViewContent,
  ViewHeader,
  ViewPart,
  ViewRequest,
} from "../../../core/model/observation.js";
import { FAULT_SCOPES, type Fault, type Preflight } from "../../../core/model/status/readiness.js";
import { STEP_ORDER } from "../../../core/model/step.js";
import { GROUP_FAULTS_MAX, OBSERVATIONS_MAX } from "../../../io/limits/peers.js";
import {
  type Codec,
  count,
  epochCount,
  flag,
  list,
  type MessageCodec,
  message,
  missingIfEmpty,
  nullable,
  oneOf,
  optional,
  real,
  type Table,
  zeroIfMissing,
} from "../../protobuf/codec.js";
import { incarnation, name, site, text, witness } from "./text.js";

const share = real(0, 1);

const evidence = message<Evidence>({
  kind: oneOf(["ok", "definite", "ambiguous", "stall", "start"]),
  text,
  count,
  falseAlarm: nullable(share),
  // A round trip longer than a day is implausible.
  rttMs: nullable(real(0, 86_400_000)),
  loss: nullable(share),
  epoch: optional(count),
});

const observation = message<Observation>({
  target: name,
  opinion: oneOf(["up", "down", "unknown"]),
  evidence,
});

const unheardSite = message<UnheardSite>({ group: name, site, since: site });

const look = message<Discovery>({
  group: name,
  signs: list(
    message<ServingSign>({ site, text, services: optional(oneOf(["only", "also"])) }),
    OBSERVATIONS_MAX,
  ),
  problem: text,
});

const trueOrAbsent: Codec<true | undefined> = {
  encode: (value) => value,
  decode: (wire) => flag.decode(wire) || undefined,
};

const preflight = message<Preflight>({
  group: name,
  checked: flag,
  epoch: epochCount,
  faults: list(
    message<Fault>({
      step: oneOf(STEP_ORDER),
      site: nullable(site),
      stops: oneOf(FAULT_SCOPES),
      stopsPlannedMove: trueOrAbsent,
      isMisdirected: trueOrAbsent,
      target: optional(name),
      code: text,
      message: text,
    }),
    GROUP_FAULTS_MAX,
  ),
});

const header: Table<ViewHeader> = {
  witness,
  incarnation,
  seq: count,
  abstaining: flag,
  configVersion: zeroIfMissing(0, count),
};

const content: Table<ViewContent> = {
  observations: list(observation, OBSERVATIONS_MAX),
  unheard: list(unheardSite, OBSERVATIONS_MAX),
  looks: list(look, OBSERVATIONS_MAX),
  preflights: missingIfEmpty(list(preflight, OBSERVATIONS_MAX)),
};

/** View. */
export const view: MessageCodec<View> = message<View>({ ...header, ...content });

/** ViewPart. */
export const viewPart: MessageCodec<ViewPart> = message<ViewPart>({
  ...header,
  firstSeq: count,
  checksum: count,
  groups: list(message<NumberedGroupView>({ group: name, changedSeq: count, ...content }), OBSERVATIONS_MAX),
});

/** ViewRequest. */
export const viewRequest: MessageCodec<ViewRequest> = message<ViewRequest>({
  witness,
  incarnation,
  afterSeq: count,
});
