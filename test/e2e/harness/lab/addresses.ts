/** The lab's names and addresses, which are those of the manual. Every network is a /24. */
export const ZONE = "example.com";
export const NAME = `www.${ZONE}`;
export const WIKI = `wiki.${ZONE}`;
export const VIP = "10.50.0.10";
export const NAME_SERVER = "10.0.0.53";
export const MAIL_SERVER = { name: `mail.${ZONE}`, host: "10.0.0.25", port: 587 };

/** The addresses of eth0, which has the default route, and of eth1. */
export const MACHINES = {
  a: ["10.1.0.5"],
  b: ["10.2.0.5"],
  c: ["10.3.0.5"],
  d: ["10.4.0.5"],
  "web-a": ["10.1.0.10", "10.50.0.1"],
  "web-b": ["10.2.0.10", "10.50.0.2"],
  "db-a": ["10.1.0.20", "10.50.0.3"],
  "db-b": ["10.2.0.20", "10.50.0.4"],
} as const;
export type MachineName = keyof typeof MACHINES;

export const routerOf = (address: string): string => address.replace(/\d+$/, "254");
export const bridgeOf = (address: string): string => `br${address.split(".")[1]}`;
