/** Draws a recorded failover as an SVG timeline: which node announces the address, and what a client sees. */
import type { ConnectResult } from "../lab/network/spawned.ts";

/** All times are milliseconds since the Unix epoch. */
export interface Failover {
  readonly address: string;
  readonly from: string;
  readonly to: string;
  readonly pulledMs: number;
  /** When the client received the new node's first gratuitous ARP. */
  readonly announcedMs: number;
  readonly connections: readonly ConnectResult[];
}

/** The period shown, relative to the pulled cable. */
const START_MS = -300;
const END_MS = 700;
const LEFT = 130;
const RIGHT = 830;
const BLUE = "#0969da";
const RED = "#cf222e";

function text(x: number, y: number, content: string, anchor = "start", fill = "#1f2328"): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}" fill="${fill}">${content}</text>`;
}

function rect(x: number, y: number, width: number, height: number, fill: string): string {
  return `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${fill}"/>`;
}

export function drawTimeline({ address, from, to, pulledMs, announcedMs, connections }: Failover): string {
  const x = (timeMs: number): number =>
    Math.round(LEFT + ((timeMs - pulledMs - START_MS) / (END_MS - START_MS)) * (RIGHT - LEFT));
  const [pulled, announced] = [x(pulledMs), x(announcedMs)];
  const shown = connections.filter(({ startMs }) => x(startMs) >= LEFT && x(startMs) <= RIGHT);
  const ticks = Array.from({ length: (END_MS - START_MS) / 100 + 1 }, (_, index) => START_MS + index * 100);
  return `${[
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 870 230" font-family="sans-serif" font-size="14">',
    "<title>Timeline of a failover</title>",
    rect(0, 0, 870, 230, "#fff"),
    text(pulled, 24, `Cable of ${from} is pulled`, "end"),
    text(announced, 24, `Gratuitous ARP from ${to} after ${Math.round(announcedMs - pulledMs)} ms`),
    rect(pulled, 32, 1, 132, "#59636e"),
    rect(announced, 32, 1, 132, "#59636e"),
    text(16, 62, `Node ${from}`),
    rect(LEFT, 44, pulled - LEFT, 26, BLUE),
    text(LEFT + 8, 62, `announces ${address}`, "start", "#fff"),
    text(16, 100, `Node ${to}`),
    rect(announced, 82, RIGHT - announced, 26, BLUE),
    text(announced + 8, 100, `announces ${address}`, "start", "#fff"),
    text(16, 144, "Client"),
    ...shown.map(({ startMs, ok }) => rect(x(startMs), ok ? 124 : 140, 3, ok ? 30 : 14, ok ? BLUE : RED)),
    ...ticks.map((ms) => text(x(pulledMs + ms), 182, `${ms} ms`, "middle", "#59636e")),
    text(LEFT, 214, "The client opens a connection every 10 ms. Tall blue bars succeeded; short red bars failed."),
    "</svg>",
  ].join("\n")}\n`;
}
