/** Counts API requests from the API server's own metrics. */

/** Request counts by verb and resource, such as "PATCH services/status". */
type RequestCounts = Readonly<Record<string, number>>;

type RequestLabels = Readonly<Record<"verb" | "group" | "resource" | "subresource", string>>;

export function requestKey(verb: string, ...path: readonly string[]): string {
  return `${verb} ${path.filter((part) => part !== "").join("/")}`;
}

/** Adds up `apiserver_request_total` by the key that `keyOf` returns, and ignores the series that have none. */
export function sumRequests(metrics: string, keyOf: (labels: RequestLabels) => string | undefined): RequestCounts {
  const counts: Record<string, number> = {};
  for (const [, labels = "", count] of metrics.matchAll(/^apiserver_request_total\{(.*)\} (\S+)$/gm)) {
    const label = (name: string) => new RegExp(`\\b${name}="([^"]*)"`).exec(labels)?.[1] ?? "";
    const key = keyOf({
      verb: label("verb"),
      group: label("group"),
      resource: label("resource"),
      subresource: label("subresource"),
    });
    if (key !== undefined) counts[key] = (counts[key] ?? 0) + Number(count);
  }
  return counts;
}

/** Counts all requests, whatever their API group and status code. */
export function parseRequestCounts(metrics: string): RequestCounts {
  return sumRequests(metrics, ({ verb, resource, subresource }) => requestKey(verb, resource, subresource));
}

/** The requests per Service between two counts, without those that fewer than one in ten Services cause. */
export function requestsPerService(before: RequestCounts, after: RequestCounts, services: number) {
  const rates = Object.entries(after).map(([key, count]) => [key, (count - (before[key] ?? 0)) / services] as const);
  return Object.fromEntries(rates.filter(([, rate]) => rate >= 0.1));
}
