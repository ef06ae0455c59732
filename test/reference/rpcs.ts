/** Generates the admin API reference from the comments in admin.proto and the role that each call needs. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import protobuf from "protobufjs";
import { roleFor } from "../../src/witness/admin/roles.js";
import { code, page, prose, ROOT, table } from "./markdown.js";

const PROTO = "proto/pointsman/v1/admin.proto";
const PACKAGE = "pointsman.v1";

type Definition = protobuf.Type | protobuf.Enum;

export function rpcsPage(): string {
  const source = readFileSync(new URL(PROTO, ROOT), "utf8");
  const { root } = protobuf.parse(source, { keepCase: true, alternateCommentMode: true });
  root.resolveAll();
  const service = root.lookupService(`${PACKAGE}.Admin`);
  const header = source.slice(0, source.search(/^syntax/m)).replace(/^\/\/ ?/gm, "");
  return page("Admin API", `the comments in ${PROTO}`, [
    ...header.split("\n\n").map(prose),
    `The service is ${code(`${PACKAGE}.Admin`)}, defined in [admin.proto](../../${PROTO}). [The guide](../guides/api.md) has examples.`,
    "## Calls",
    "The second column is the [role](../operate/access.md#roles) that the caller needs.",
    table(["call", "role", "request", "response", "description"], service.methodsArray.map(callRow)),
    "## Types",
    ...definitionsIn(root).flatMap((definition) => [
      `### ${nameOf(definition)}`,
      prose(definition.comment ?? ""),
      definition instanceof protobuf.Type ? fieldTable(definition) : valueTable(definition),
    ]),
  ]);
}

function callRow(method: protobuf.Method): string[] {
  const { name, comment, resolvedRequestType: request, resolvedResponseType: response } = method;
  assert.ok(comment && request && response, `${name} needs a comment in ${PROTO}`);
  return [
    code(name),
    roleFor(`/${PACKAGE}.Admin/${name}`) ?? "none",
    `${method.requestStream ? "stream of " : ""}${linkTo(request)}`,
    `${method.responseStream ? "stream of " : ""}${linkTo(response)}`,
    prose(comment),
  ];
}

/** Messages and enums, including nested ones. */
function definitionsIn(namespace: protobuf.NamespaceBase): Definition[] {
  return namespace.nestedArray.flatMap((one) => [
    ...(one instanceof protobuf.Type || one instanceof protobuf.Enum ? [one] : []),
    ...(one instanceof protobuf.Namespace ? definitionsIn(one) : []),
  ]);
}

function fieldTable({ fieldsArray }: protobuf.Type): string {
  const rows = fieldsArray.map((field) => {
    const type = field.resolvedType === null ? field.type : linkTo(field.resolvedType);
    return [code(field.name), `${modifierOf(field)}${type}`, prose(field.comment ?? "")];
  });
  return table(["field", "type", "description"], rows) || "No fields.";
}

function modifierOf(field: protobuf.Field): string {
  if (field instanceof protobuf.MapField) return `map from ${field.keyType} to `;
  if (field.repeated) return "repeated ";
  if (field.getOption("proto3_optional")) return "optional ";
  return field.partOf === null ? "" : `oneof ${code(field.partOf.name)}: `;
}

function valueTable({ values, comments }: protobuf.Enum): string {
  const rows = Object.keys(values).map((name) => [code(name), prose(comments[name] ?? "")]);
  return table(["value", "description"], rows);
}

function nameOf({ fullName }: Definition): string {
  return fullName.replace(`.${PACKAGE}.`, "");
}

function linkTo(definition: Definition): string {
  const name = nameOf(definition);
  return `[${name}](#${name.replaceAll(".", "").toLowerCase()})`;
}
