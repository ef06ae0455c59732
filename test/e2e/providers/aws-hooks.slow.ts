/** The example hooks for AWS, with the real AWS CLI against moto. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { closedLab } from "../harness/providers/lab.js";
import { skipWithoutMoto, startMoto } from "../harness/providers/moto.js";
import { sandbox } from "../harness/providers/sandbox.js";
import { skipWithoutSystemd } from "../harness/tickets/systemd.js";

const options = { skip: skipWithoutSystemd() || skipWithoutMoto() };

test("aws-address can repeat a move, and its rehearsal moves nothing", options, async (t) => {
  const lab = closedLab(t);
  const { ok, fails, folder } = await sandbox(t, lab, "aws-address");
  const { address, interfaces } = await startMoto(lab, folder);
  const { a, b } = interfaces;
  assert.equal(await ok(`read ${address}`), "");
  for (const VALUE of [a, b, b]) await ok(`move ${address}`, { VALUE });
  await ok(`rehearse ${address}`, { VALUE: a });
  await fails(/POINTSMAN_VALUE/, `move ${address}`);
  assert.equal(await ok(`read ${address}`), b);
  await fails(/NotFound/, `rehearse ${address}`, { VALUE: "eni-00000000" });
  await fails(/NotFound/, "read eipalloc-00000000");
});

test("aws-route takes neither a missing route nor a gateway's for an unused one", options, async (t) => {
  const lab = closedLab(t);
  const { ok, fails, folder } = await sandbox(t, lab, "aws-route");
  const { table, interfaces, ec2 } = await startMoto(lab, folder);
  const { a, b } = interfaces;
  const route = `${table} 10.99.0.1/32`;
  await fails(/has no route for 10.99.0.1/, `read ${route}`);
  const gateway = await ec2("CreateInternetGateway", "internetGatewayId");
  await ec2(`CreateRoute&RouteTableId=${table}&DestinationCidrBlock=10.99.0.1/32&GatewayId=${gateway}`);
  assert.equal(await ok(`read ${route}`), gateway);
  for (const VALUE of [a, b, b]) await ok(`move ${route}`, { VALUE });
  await ok(`rehearse ${route}`, { VALUE: a });
  assert.equal(await ok(`read ${route}`), b);
  await fails(/NotFound/, "rehearse rtb-00000000 10.99.0.1/32", { VALUE: a });
});
