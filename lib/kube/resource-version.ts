/**
 * Resource versions are decimal numbers that increase with every write to etcd, and can be compared within one resource
 * type. The API guarantees this since Kubernetes 1.35 (KEP-5504). Earlier releases behave the same way, because they
 * store objects in etcd. The versions are kept as strings because they can exceed the precision of a double.
 */
type ResourceVersionOrder = "lower" | "equal" | "higher" | "unknown";

const DECIMAL = /^(0|[1-9]\d*)$/;

/**
 * Compares `left` with `right`. Returns "unknown" if either is not a number, in which case no decision may depend on
 * the order.
 */
export function compareResourceVersions(left: string, right: string): ResourceVersionOrder {
  if (!DECIMAL.test(left) || !DECIMAL.test(right)) return "unknown";
  if (left === right) return "equal";
  if (left.length !== right.length) return left.length < right.length ? "lower" : "higher";
  return left < right ? "lower" : "higher";
}

/**
 * Whether `version` shows that etcd was restored from a backup: it is lower than a version seen before, or it is the
 * same version reused for different content (`hasDifferentContent`).
 */
export function indicatesEtcdRestore(version: string, seen: string, hasDifferentContent = false): boolean {
  const order = compareResourceVersions(version, seen);
  return order === "lower" || (order === "equal" && hasDifferentContent);
}

/**
 * Returns the higher version, or `left` if they cannot be compared. If `left` is "" (none seen yet), returns `right`.
 */
export function higherResourceVersion(left: string, right: string): string {
  if (left === "") return right;
  return compareResourceVersions(left, right) === "lower" ? right : left;
}
