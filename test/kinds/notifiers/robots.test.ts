/** DingTalk, Feishu and WeCom, as local models of what their documentation says. */
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { type TestContext, test } from "node:test";
import { receiverReports } from "../../../src/core/witness/status/report.js";
import { type Scene, sceneOf, secretFileOf } from "./receiver.js";

const HOLD = { kind: "hold", group: "shop", by: "ann", reason: "" } as const;
const KEY = "SEC-of-the-robot";
const OK = {
  dingtalk: { errcode: 0, errmsg: "ok" },
  feishu: { code: 0, msg: "success", data: {} },
  wecom: { errcode: 0, errmsg: "ok" },
};

interface Body {
  readonly text?: { readonly content: string };
  readonly content?: { readonly text: string };
  readonly timestamp?: string;
  readonly sign?: string;
}

async function robot(t: TestContext, name: string, body: unknown, keys = {}): Promise<Scene<Body>> {
  const scene = await sceneOf<Body>(t, (url) => ({
    [name]: { secretFile: secretFileOf(t, `${url}/send?access_token=token-of-robot`), ...keys },
    gather: "100ms",
  }));
  scene.answer = () => ({ body });
  scene.log.must(HOLD);
  return scene;
}

test("a refusal with status 200 is no delivery, for a plain webhook either", async (t) => {
  const keywords = { errcode: 310000, errmsg: "keywords not in content" };
  const params = { code: 19002, msg: "params error, msg_type need", data: {} };
  for (const [name, body, error] of [
    ["webhook", keywords, /keywords not in content/],
    ["webhook", params, /msg_type need/],
    ["webhook", { code: 200, msg: "ok" }, /^delivered$/],
    ["webhook", { code: 10000, msg: "success" }, /^delivered$/],
    ["webhook", null, /^delivered$/],
    ["dingtalk", keywords, /310000/],
    ["feishu", params, /19002/],
    ["wecom", "<html>log in first</html>", /log in first/],
    ...Object.entries(OK).map(([name, body]) => [name, body, /^delivered$/] as const),
  ] as const) {
    const { log, pass } = await robot(t, name, body);
    assert.equal((await pass(100)).length, 1);
    assert.match(receiverReports(log.state)[0]?.failing?.error ?? "delivered", error);
  }
});

test("each attempt is signed with its own time", async (t) => {
  const sign = { secretFile: secretFileOf(t, KEY) };
  const dingtalk = await robot(t, "dingtalk", { errcode: -1, errmsg: "busy" }, { sign });
  const feishu = await robot(t, "feishu", { code: 9499, msg: "busy" }, { sign });
  t.mock.timers.enable({ apis: ["Date"] });
  for (const seconds of [1_900_000_000, 1_900_007_200]) {
    t.mock.timers.setTime(seconds * 1000);
    assert.deepEqual(Object.fromEntries((await dingtalk.pass(5000))[0]?.url.searchParams ?? []), {
      access_token: "token-of-robot",
      timestamp: `${seconds}000`,
      sign: createHmac("sha256", KEY).update(`${seconds}000\n${KEY}`).digest("base64"),
    });
    const { content: _, ...body } = (await feishu.pass(5000))[0]?.body ?? {};
    assert.deepEqual(body, {
      msg_type: "text",
      timestamp: `${seconds}`,
      sign: createHmac("sha256", `${seconds}\n${KEY}`).digest("base64"),
    });
  }
});

test("a long Chinese text fits in bytes, keeps its critical line and mentions nobody", async (t) => {
  for (const [name, ok] of Object.entries(OK)) {
    const { log, pass } = await robot(t, name, ok);
    const message = `<at user_id="all"></at> <@ann> @all ${"机房😀<".repeat(200)}`;
    log.must({ ...HOLD, reason: message });
    log.must({ kind: "note", group: "shop", code: "all_down", message, evidence: [] });
    const [{ body } = assert.fail("no request")] = await pass(1000);
    const text = body.text?.content ?? body.content?.text ?? "";
    assert.match(text, /^Pointsman .*机房.*See: pointsman explain shop/s);
    assert.doesNotMatch(text, /[<@\ufffd]|\p{Cs}/u);
    assert.ok(Buffer.byteLength(text) <= (name === "wecom" ? 2048 : 4000));
  }
});

test("a robot gets fewer than 20 requests a minute, and a pause when it says that they are too many", async (t) => {
  for (const [name, errcode] of [
    ["dingtalk", 410100],
    ["wecom", 45009],
  ] as const) {
    const scene = await robot(t, name, OK[name]);
    let requests = 0;
    for (let second = 0; second < 60; second++) {
      scene.log.must({ ...HOLD, reason: `${second}` }, 0);
      requests += (await scene.pass(1000)).length;
    }
    assert.ok(requests > 10 && requests <= 15, `${requests}`);
    scene.answer = () => ({ body: { errcode, errmsg: "too fast" } });
    assert.equal((await scene.pass(59_000)).length, 1);
  }
});
