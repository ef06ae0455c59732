/** Patroni, for the cases. The common ones have one member at each site. */

import { ASYNC } from "./cases.js";
import { copyCases } from "./copy-acts.js";
import type { Kind } from "./kind.js";
import { PatroniMember } from "./patroni-member.js";
import { SITE_CASES } from "./patroni-site.js";
import { PATRONI_TLS_CASES } from "./patroni-tls.js";
import { POSTGRESQL } from "./postgresql.js";
import { readerCases } from "./postgresql-readers.js";
import { PATRONI_SLOT_CASES } from "./postgresql-slots.js";
import { PATRONI_UPGRADE_CASES } from "./upgrade-acts.js";

export const PATRONI: Kind = {
  ...POSTGRESQL,
  name: "patroni",
  versions: { ...POSTGRESQL.versions, debian: "/usr/bin" },
  whyAsynchronous: "Patroni chooses synchronous standbys only among its own members",
  promotion: { mark: /^promoting/, open: /kill -USR1/ },
  cases: [
    ...SITE_CASES,
    ...readerCases(ASYNC),
    ...PATRONI_TLS_CASES,
    ...copyCases("patroni"),
    ...PATRONI_SLOT_CASES,
    ...PATRONI_UPGRADE_CASES,
  ],
  server: (place) => new PatroniMember(place),
};
