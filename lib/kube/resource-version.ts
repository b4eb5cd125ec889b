/**
 * Resource versions are decimal numbers that grow with every write of the API server's store, and may be compared
 * within a resource. The API promises it since Kubernetes 1.35 (KEP-5504); before, it was so because etcd is the store. Text,
 * since they outgrow a double.
 */
export type ResourceVersionOrder = "lower" | "equal" | "higher" | "unknown";

const DECIMAL = /^(0|[1-9]\d*)$/;

/** How `left` stands to `right`; "unknown" when one of them is not a number, and then nothing may hang on it. */
export function compareResourceVersions(left: string, right: string): ResourceVersionOrder {
  if (!DECIMAL.test(left) || !DECIMAL.test(right)) return "unknown";
  if (left === right) return "equal";
  if (left.length !== right.length) return left.length < right.length ? "lower" : "higher";
  return left < right ? "lower" : "higher";
}

/**
 * Whether a version shows that the API server's store was put back: it is lower than one that was seen before, or it is that one given a second
 * time, to what has been written since (`isOther`).
 */
export function indicatesEtcdRestore(version: string, seen: string, hasDifferentContent = false): boolean {
  const order = compareResourceVersions(version, seen);
  return order === "lower" || (order === "equal" && hasDifferentContent);
}

/** The higher of two; the left one where they cannot be compared. */
export function higherResourceVersion(left: string, right: string): string {
  if (left === "") return right;
  return compareResourceVersions(left, right) === "lower" ? right : left;
}
