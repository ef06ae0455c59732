/** Sets one value of a YAML document, and no other that shares it through an alias. */
import { type Document, isAlias, type Node, visit } from "yaml";

export function setAlone(yaml: Document, path: readonly string[], value: unknown): void {
  const copyOf = (node: Node): Node => yaml.createNode(node.toJS(yaml), { aliasDuplicateObjects: false });
  const onPath = new Set<unknown>();
  for (let length = 1; length <= path.length; length++) {
    const place = path.slice(0, length);
    const node = yaml.getIn(place, true);
    if (isAlias(node)) yaml.setIn(place, copyOf(node));
    else onPath.add(node);
  }
  visit(yaml, { Alias: (_, alias) => (onPath.has(alias.resolve(yaml)) ? copyOf(alias) : undefined) });
  yaml.setIn(path, value);
}
