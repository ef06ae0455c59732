/** The group robots of DingTalk, Feishu and WeCom. They refuse with status 200, so the body of the answer decides. */
import { createHmac } from "node:crypto";
import { isObject } from "../../../core/model/log/shape.js";
import type { Delivery } from "../driver.js";
import { linesOf, type Message } from "../message.js";
import type { WebhookFormat } from "./spec.js";

type Robot = "dingtalk" | "feishu" | "wecom";

/** WeCom's limit; the others accept more. Unit: bytes. */
const TEXT_MAX: Readonly<Record<Robot, number>> = { dingtalk: 4000, feishu: 4000, wecom: 2048 };

/** The codes for too many requests (DingTalk's two, WeCom's, Feishu's), and the pause after each. Unit: ms. */
const PAUSES_MS: Readonly<Record<number, number>> = {
  130101: 600_000,
  410100: 600_000,
  45009: 60_000,
  11232: 10_000,
};

/** `key`: signs the request with the current time; empty: it is not signed. */
export function robotPost(
  robot: Robot,
  url: string,
  key: string,
  message: Message,
): { url: string; body: object } {
  const text = textOf(message, TEXT_MAX[robot]);
  if (robot === "feishu") {
    const timestamp = String(Math.floor(Date.now() / 1000));
    const sign = createHmac("sha256", `${timestamp}\n${key}`).digest("base64");
    return { url, body: { msg_type: "text", content: { text }, ...(key === "" ? {} : { timestamp, sign }) } };
  }
  const body = { msgtype: "text", text: { content: text } };
  if (key === "") return { url, body };
  const signed = new URL(url);
  const timestamp = String(Date.now());
  signed.searchParams.set("timestamp", timestamp);
  signed.searchParams.set("sign", createHmac("sha256", key).update(`${timestamp}\n${key}`).digest("base64"));
  return { url: signed.href, body };
}

/** The first word is fixed, for a robot's keyword filter. */
function textOf(message: Message, maxBytes: number): string {
  // Feishu reads <at …> as a mention, and WeCom <@name>.
  const plain = (text: string): string => text.replaceAll("<", "‹").replaceAll("@", "＠");
  const title = plain(`Pointsman ${message.title}`);
  return [title, ...linesOf(message, maxBytes - Buffer.byteLength(title), plain)].join("\n");
}

/** The refusal in the `body` of an answer with a good status, or null. `answered`: its sender and status. */
export function refusalIn(format: WebhookFormat, answered: string, body: string): Delivery | null {
  const { errcode, errmsg, code, msg } = fieldsOf(body);
  const text = `${answered}, but did not accept the message`;
  if (format in TEXT_MAX) {
    const result = format === "feishu" ? code : errcode;
    if (result === 0) return null;
    return { accepted: "no", text: `${text}: ${body}`, retryAfterMs: PAUSES_MS[Number(result)] ?? 0 };
  }
  // Other services report success with such fields too, and a false refusal would repeat the message for ever.
  const isRobot =
    (typeof errmsg === "string" && typeof errcode === "number" && (errcode === -1 || errcode >= 40_000)) ||
    (typeof msg === "string" && /^(9499|11232|190\d\d)$/.test(String(code)));
  return isRobot
    ? { accepted: "no", text: `${text} (a group robot needs dingtalk, feishu or wecom): ${body}` }
    : null;
}

function fieldsOf(json: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(json);
    return isObject(value) ? value : {};
  } catch {
    return {};
  }
}
