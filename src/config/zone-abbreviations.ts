/** Time zone abbreviations are ambiguous, and Node.js reads some in surprising ways: `BST` is Bangladesh. */

const ABBREVIATIONS: Readonly<Record<string, string>> = {
  UTC: "GMT UT Z",
  "Europe/London": "GMT BST",
  "Europe/Dublin": "IST",
  "Europe/Lisbon": "WET WEST",
  "Europe/Berlin": "CET CEST MET MEST MEZ MESZ",
  "Europe/Paris": "CET CEST",
  "Europe/Athens": "EET EEST",
  "Europe/Moscow": "MSK",
  "America/St_Johns": "NST NDT",
  "America/Halifax": "AST ADT",
  "America/Puerto_Rico": "AST",
  "America/New_York": "ET EST EDT EST5EDT",
  "America/Chicago": "CT CST CDT CST6CDT",
  "America/Denver": "MT MST MDT MST7MDT",
  "America/Phoenix": "MST",
  "America/Los_Angeles": "PT PST PDT PST8PDT",
  "America/Anchorage": "AKST AKDT",
  "America/Guayaquil": "ECT",
  "America/Sao_Paulo": "BRT",
  "America/Argentina/Buenos_Aires": "ART",
  "Africa/Lagos": "WAT",
  "Africa/Johannesburg": "SAST",
  "Asia/Jerusalem": "IST IDT",
  "Asia/Riyadh": "AST",
  "Asia/Dubai": "GST",
  "Asia/Karachi": "PKT",
  "Asia/Kolkata": "IST",
  "Asia/Dhaka": "BST",
  "Asia/Bangkok": "ICT",
  "Asia/Jakarta": "WIB",
  "Asia/Singapore": "SGT SST",
  "Asia/Shanghai": "CST",
  "Asia/Hong_Kong": "HKT",
  "Asia/Manila": "PHT PST",
  "Asia/Seoul": "KST",
  "Australia/Perth": "AWST",
  "Australia/Adelaide": "ACST ACDT",
  "Australia/Brisbane": "AEST",
  "Australia/Sydney": "AEST AEDT",
  "Pacific/Auckland": "NZST NZDT",
  "Pacific/Pago_Pago": "SST",
  "Pacific/Honolulu": "HST",
};

/** The zones that an abbreviation may mean; none if it is not one. `readAs`: what Node.js makes of it. */
export function zonesMeantBy(written: string, readAs: string | undefined): string[] {
  const word = written.toUpperCase();
  const zones = Object.keys(ABBREVIATIONS).filter((zone) => ABBREVIATIONS[zone]?.split(" ").includes(word));
  return zones.length === 0 && word.length <= 3 && readAs?.includes("/") ? [readAs] : zones;
}
