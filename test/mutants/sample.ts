/** The planted bugs that every long run hunts: at least one of each family, chosen for being quick to catch. */
export const SAMPLE: readonly string[] = [
  ...["A2", "A7", "A8", "B5", "B37", "C23", "D9", "E1", "F1"],
  ...["P1", "P2", "P5", "P13b", "P23", "W1", "J1", "Y5", "ES1", "Q2", "V9", "L1", "M1"],
  ...["T5", "TM2", "TL1", "S1", "X1", "GP1", "Z1", "ZR1", "I1", "O8"],
  ...["H5", "U1", "G1", "R3", "K5", "N2", "NS1", "DR1", "SH1", "PA5"],
];
