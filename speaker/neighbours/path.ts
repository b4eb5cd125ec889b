/**
 * A path: another node, as it is heard through one interface of this one. What the wire says is about a path, never about a node as such
 * (E11); by its key it stands in the maps of this folder.
 */
export function pathKey(node: string, ownInterface: string): string {
  return `${node} ${ownInterface}`;
}

/** What `pathKey` put together: neither name has a space. */
export function parsePathKey(key: string): { readonly node: string; readonly ownInterface: string } {
  const [node = "", ownInterface = ""] = key.split(" ");
  return { node, ownInterface };
}
