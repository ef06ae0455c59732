/**
 * The files that define our services, as the reflection service hands them to clients such as grpcurl.
 */
import type { PackageDefinition } from "@grpc/proto-loader";
import descriptor, { type IDescriptorProto } from "protobufjs/ext/descriptor/index.js";

const { FileDescriptorProto } = descriptor;

/** Each file once, by its name, in the form that `ReflectionService` takes. */
export function describedFiles(...packages: readonly PackageDefinition[]): PackageDefinition {
  // Every message carries the files that define it, and reflection would parse them again for each one.
  const files = new Set(packages.flatMap((definitions) => Object.values(definitions).flatMap(filesOf)));
  const described: Record<string, { readonly fileDescriptorProtos: readonly Buffer[] }> = {};
  for (const bytes of files) {
    const file = FileDescriptorProto.decode(bytes) as unknown as {
      readonly name: string;
      readonly messageType: readonly IDescriptorProto[];
    };
    if (file.name in described) continue;
    for (const message of file.messageType) nameMapEntries(message);
    described[file.name] = { fileDescriptorProtos: [Buffer.from(FileDescriptorProto.encode(file).finish())] };
  }
  // Reflection reads nothing else of a definition.
  return described as unknown as PackageDefinition;
}

function filesOf(definition: PackageDefinition[string]): readonly Buffer[] {
  const files: unknown = definition["fileDescriptorProtos"];
  return Array.isArray(files) ? (files as Buffer[]) : [];
}

/**
 * A map is described as a list of entries, whose type has a name that the language prescribes: `StatusesEntry` for the
 * field `statuses`. protobufjs leaves out the `Entry`, and strict clients refuse the whole file.
 */
function nameMapEntries(message: IDescriptorProto): void {
  for (const nested of message.nestedType ?? []) {
    nameMapEntries(nested);
    if (nested.options?.mapEntry !== true) continue;
    const field = message.field?.find(({ typeName }) => typeName === nested.name);
    if (field?.name === undefined) continue;
    nested.name = `${field.name.replace(/(?:^|_)([a-z]?)/g, (_, first: string) => first.toUpperCase())}Entry`;
    field.typeName = nested.name;
  }
}
