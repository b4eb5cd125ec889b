/**
 * The map key of a path: another node as reached through one local interface. The results of failure detection probes
 * always apply to a path and not to the whole node, so that one failed interface does not affect addresses on another.
 */
export function pathKey(node: string, ownInterface: string): string {
  return `${node} ${ownInterface}`;
}

/** The inverse of `pathKey`. Neither name can contain a space. */
export function parsePathKey(key: string): { readonly node: string; readonly ownInterface: string } {
  const [node = "", ownInterface = ""] = key.split(" ");
  return { node, ownInterface };
}
