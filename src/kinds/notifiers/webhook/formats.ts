/**
 * The request that each chat and pager service expects. Events quote operators and services, so their text is sent in
 * a form in which the service reads no markup and mentions nobody, and within the length that it accepts.
 */
import type { Severity } from "../../../core/model/notify.js";
import { oneLine } from "../../../io/log/printable.js";
import { isoTime, jsonOf, linesOf, linkOf, type Message } from "../message.js";
import { robotPost } from "./robots.js";
import type { WebhookChannel } from "./spec.js";

export interface Post {
  readonly url: string;
  readonly authorization?: string;
  readonly body: object;
}

/** Below Discord's 2,000, and below the 4,000 or so of the other chats, with room for the title. Unit: bytes. */
const TEXT_MAX = { discord: 1650, chat: 3500, pager: 10_000 } as const;
const OPSGENIE_TITLE_MAX = 130;
const PRIORITIES: Readonly<Record<Severity, string>> = { critical: "P1", warning: "P3", info: "P5" };

/** `secret`: the text of the channel's secret; empty when it has none. */
export function postOf(
  channel: WebhookChannel,
  secret: string,
  message: Message,
  sender: { readonly witness: string; readonly attempt: number; readonly signingKey?: string },
): Post {
  const url = channel.url ?? secret;
  const { cluster, title, severity, incident } = message;
  const id = incident?.key ?? message.id;
  const text = (maxBytes: number): string => linesOf(message, maxBytes).join("\n");
  const fenced = (maxBytes: number): string =>
    `${title}\n\`\`\`\n${text(maxBytes).replaceAll("`", "'")}\n\`\`\``;
  switch (channel.format) {
    case "json": {
      const login = channel.url === null || secret === "" ? {} : { authorization: `Bearer ${secret}` };
      return { url, ...login, body: jsonOf(message, sender.witness, sender.attempt) };
    }
    case "slack":
      return { url, body: { text: escapeForSlack(`${title}\n${text(TEXT_MAX.chat)}`), mrkdwn: false } };
    case "mattermost":
    case "googlechat":
      // Both read <!channel> or <users/all> as a mention.
      return { url, body: { text: fenced(TEXT_MAX.chat).replaceAll("<", "‹") } };
    case "discord":
      return { url, body: { content: fenced(TEXT_MAX.discord), allowed_mentions: { parse: [] } } };
    case "teams":
      return { url, body: adaptiveCard(title, linesOf(message, TEXT_MAX.chat)) };
    case "dingtalk":
    case "feishu":
    case "wecom":
      return robotPost(channel.format, url, sender.signingKey ?? "", message);
    case "telegram":
      return {
        url: `${url.replace(/\/$/, "")}/bot${secret}/sendMessage`,
        body: { chat_id: channel.chat, text: `${title}\n${text(TEXT_MAX.chat)}` },
      };
    case "pagerduty": {
      if (incident?.isOver)
        return { url, body: { routing_key: secret, event_action: "resolve", dedup_key: id } };
      const payload = {
        summary: title,
        source: cluster,
        severity,
        timestamp: isoTime(message.wallMs),
        custom_details: { events: linesOf(message, TEXT_MAX.pager) },
      };
      const href = linkOf(message);
      const links = href === undefined ? {} : { links: [{ href, text: "Dashboard" }] };
      return {
        url,
        body: { routing_key: secret, event_action: "trigger", dedup_key: id, payload, ...links },
      };
    }
    case "opsgenie": {
      const authorization = `GenieKey ${secret}`;
      if (incident?.isOver)
        return {
          url: closeUrl(url, id),
          authorization,
          body: { source: cluster, note: title },
        };
      return {
        url,
        authorization,
        body: {
          message: oneLine(title, OPSGENIE_TITLE_MAX),
          alias: id,
          description: text(TEXT_MAX.pager),
          source: cluster,
          priority: PRIORITIES[severity],
        },
      };
    }
  }
}

/** Where Opsgenie closes the alert with that alias. `url`: where it creates alerts. */
function closeUrl(url: string, alias: string): string {
  const close = new URL(url);
  close.pathname = `${close.pathname.replace(/\/$/, "")}/${encodeURIComponent(alias)}/close`;
  close.searchParams.set("identifierType", "alias");
  return close.href;
}

function escapeForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

/** For a webhook of Teams' Workflows. Unlike a TextBlock, a TextRun is not read as Markdown. */
function adaptiveCard(title: string, lines: readonly string[]): object {
  const paragraph = (text: string, weight: string): object => ({
    type: "RichTextBlock",
    inlines: [{ type: "TextRun", text, weight }],
  });
  const content = {
    $schema: "http://adaptivecards.io/schemas/adaptive-card.json",
    type: "AdaptiveCard",
    version: "1.2",
    body: [paragraph(title, "Bolder"), ...lines.map((line) => paragraph(line, "Default"))],
  };
  return {
    type: "message",
    attachments: [{ contentType: "application/vnd.microsoft.card.adaptive", contentUrl: null, content }],
  };
}
