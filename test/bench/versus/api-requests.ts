/** Counts API requests from the API server's own metrics. */

/** Request counts by verb and resource, such as "PATCH services/status". */
export type RequestCounts = ReadonlyMap<string, number>;

/** Adds up `apiserver_request_total` over all other labels, such as the status code. */
export function parseRequestCounts(metrics: string): RequestCounts {
  const counts = new Map<string, number>();
  for (const [, labels = "", count] of metrics.matchAll(/^apiserver_request_total\{(.*)\} (\S+)$/gm)) {
    const label = (name: string) => new RegExp(`\\b${name}="([^"]*)"`).exec(labels)?.[1] ?? "";
    const key = `${label("verb")} ${[label("resource"), label("subresource")].filter(Boolean).join("/")}`;
    counts.set(key, (counts.get(key) ?? 0) + Number(count));
  }
  return counts;
}

/** The requests per Service between two counts, without those that fewer than one in ten Services cause. */
export function requestsPerService(before: RequestCounts, after: RequestCounts, services: number) {
  const rates = [...after].map(([key, count]) => [key, (count - (before.get(key) ?? 0)) / services] as const);
  return Object.fromEntries(rates.filter(([, rate]) => rate >= 0.1));
}
