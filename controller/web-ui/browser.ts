/**
 * The web UI's script. The browser receives the source text of this class, so it may use only its own members and
 * browser globals. Data from the cluster is always inserted as text, never as markup.
 */

import type { Affected, Problem } from "../view/problems.ts";
import type { NodeRow, PendingRow } from "../view/status.ts";
import type { PageAddress, PagePool, PageSession, PageState, TimedMove } from "./page-state.ts";

/** The parts of HTMLElement that are used. Including the DOM types would expose their globals to every other file. */
interface DomElement {
  textContent: string | null;
  className: string;
  hidden: boolean;
  value: string;
  href: string;
  readonly style: { backgroundSize: string };
  readonly children: Iterable<DomElement>;
  append(...content: readonly (DomElement | string)[]): void;
  replaceChildren(...content: readonly DomElement[]): void;
  addEventListener(type: string, run: () => void): void;
}

declare const document: {
  title: string;
  readonly hidden: boolean;
  createElement(tag: string): DomElement;
  getElementById(id: string): DomElement;
  querySelector(selector: string): DomElement | null;
};
declare const location: { reload(): void };

export class Browser {
  /**
   * The JSON of the items that each list currently shows, by element id. A list is rendered again only when it changes,
   * which avoids flicker and keeps the text selection.
   */
  readonly #renderedJson: Record<string, string> = {};
  /** A single failure is normal while another controller takes over. */
  #consecutiveFailures = 0;

  start(): void {
    document.getElementById("find").addEventListener("input", () => this.#applyFilter());
    document.getElementById("show-all").addEventListener("click", () => {
      document.getElementById("problems-part").className = "expanded";
    });
    void this.#pollForever();
  }

  async #pollForever(): Promise<never> {
    for (;;) {
      const startMs = Date.now();
      // Do not poll while the tab is in the background.
      if (!document.hidden) await this.#refresh();
      // Poll every second. If thousands of addresses make the response slow, pause for nine times as long as the
      // refresh took, so that the page uses at most a tenth of the controller's time.
      const pauseMs = this.#consecutiveFailures > 0 ? 1_000 : Math.max(1_000, 9 * (Date.now() - startMs));
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  async #refresh(): Promise<void> {
    // The element "late" is the banner that says why the page is not up to date.
    const banner = document.getElementById("late");
    try {
      const response = await fetch("state", { signal: AbortSignal.timeout(5_000) });
      if (response.ok) this.#render((await response.json()) as PageState);
      else this.#renderSummary("Loading…", "quiet");
      banner.textContent = response.ok ? "" : await response.text();
      this.#consecutiveFailures = 0;
    } catch {
      this.#renderSummary("Reconnecting…", "quiet");
      this.#consecutiveFailures += 1;
      if (this.#consecutiveFailures > 2)
        banner.textContent =
          "Connection lost. This page may be out of date. Check that kubectl berth ui is still running.";
    }
    banner.hidden = banner.textContent === "";
  }

  #render({ problemDetails, pools, nodes, bgpSessions, moves, addresses, pendingServices }: PageState): void {
    // The controller was rolled back to a version without this field, so its own script is needed.
    if (problemDetails === undefined) return void location.reload();
    const count = problemDetails.length;
    const text = count === 0 ? "No problems" : count === 1 ? "1 problem" : `${count} problems`;
    this.#renderSummary(text, count === 0 ? "good" : "bad");
    document.title = count === 0 ? "Berth" : `(${count}) Berth`;
    this.#renderList("problems", problemDetails, (problem) => this.#renderProblem(problem));
    this.#renderList("pools", pools, (pool) => this.#renderPool(pool));
    this.#renderList("nodes", nodes, (node) => this.#renderNode(node));
    this.#renderList("sessions", bgpSessions, (session) => this.#renderSession(session));
    this.#renderList("moves", moves, (move) => this.#renderMove(move));
    this.#renderList("pending", pendingServices, (service) => this.#renderPending(service));
    this.#renderList("addresses", addresses, (address) => this.#renderAddress(address));
    document.getElementById("main").hidden = false;
  }

  #renderSummary(text: string, tone: "good" | "bad" | "quiet"): void {
    const summary = document.getElementById("verdict");
    // Screen readers read this element aloud whenever it is written, so write it only if the text differs.
    if (summary.textContent !== text) summary.textContent = text;
    summary.className = tone;
  }

  #renderList<T>(id: string, items: readonly T[], renderItem: (item: T) => DomElement): void {
    const text = JSON.stringify(items);
    if (this.#renderedJson[id] === text) return;
    this.#renderedJson[id] = text;
    document.getElementById(id).replaceChildren(...items.map(renderItem));
    const counter = document.querySelector(`#${id}-count`);
    if (counter !== null) counter.textContent = String(items.length);
    if (id === "addresses" || id === "pending") this.#applyFilter();
  }

  #renderProblem({ message, affected }: Problem): DomElement {
    const maxShown = 6;
    const entries = affected.slice(0, maxShown).map((entry) => this.#renderAffected(entry));
    if (affected.length > maxShown) entries.push(this.#element("span", "", `and ${affected.length - maxShown} more`));
    return this.#element("li", "", this.#element("p", "", message), this.#element("div", "affected", ...entries));
  }

  /** A link that finds the row in the address table. */
  #renderAffected({ address, services }: Affected): DomElement {
    const link = this.#element("a", "", this.#element("b", "", services.replaceAll(",", ", ")), ` ${address}`);
    link.href = "#addresses-part";
    link.addEventListener("click", () => {
      document.getElementById("find").value = `${services.replaceAll(",", " ")} ${address}`.trim();
      this.#applyFilter();
    });
    return link;
  }

  #renderPool({ name, mode, addresses, use, warnings }: PagePool): DomElement {
    const bars = use.map(({ text, share }) => {
      const fill = this.#element("i", share === 1 ? "full" : "");
      // Keep the bar visible even for one address in a large range.
      fill.style.backgroundSize = `${share === 0 ? 0 : Math.max(2, share * 100)}% 100%`;
      return this.#element("div", "use", this.#element("span", "", share === 1 ? `${text}, full` : text), fill);
    });
    const none = use.length === 0 ? [this.#element("div", "bad", "no allocatable addresses")] : [];
    return this.#element(
      "li",
      "",
      this.#element("b", "", name),
      this.#element("span", "mode", mode),
      this.#element("small", "", ...addresses.split(", ").map((range) => this.#element("span", "range", range))),
      ...bars,
      ...none,
      ...warnings.map((warning) => this.#element("small", "warning", warning)),
    );
  }

  #renderNode({ name, speaker, holds, bgpRoutes, notes }: NodeRow): DomElement {
    const layer2Only = holds === 1 ? "1 address" : `${holds} addresses`;
    const held = bgpRoutes === 0 ? layer2Only : `${holds} in layer 2, ${bgpRoutes} by BGP`;
    const parts = [this.#element("b", "", name), this.#element("span", "", held)];
    if (speaker !== "runs")
      parts.push(this.#element("div", "bad", speaker === "silent" ? "speaker is unresponsive" : "speaker is missing"));
    return this.#element("li", "", ...parts, ...notes.map((note) => this.#element("small", "", note)));
  }

  /** The list of problems says why a session is down. */
  #renderSession({ peer, address, state, bfd, nodes }: PageSession): DomElement {
    const isGood = state === "Established" && bfd !== "down";
    return this.#element(
      "li",
      "",
      this.#element("b", "", peer),
      this.#element("span", "", address),
      this.#element("div", isGood ? "good" : "bad", bfd === "" ? state : `${state}, BFD ${bfd}`),
      this.#element("small", "", nodes),
    );
  }

  #renderMove({ atMs, address, services, what, why }: TimedMove): DomElement {
    return this.#element(
      "li",
      "",
      this.#element("time", "", this.#formatTime(atMs)),
      this.#element("div", "", this.#element("b", "", address), this.#element("small", "", services)),
      this.#element("div", "", why || what, this.#element("small", "", why && what)),
    );
  }

  #renderPending({ service, ports, status }: PendingRow): DomElement {
    return this.#element(
      "tr",
      "",
      this.#element("th", "quiet", "Pending"),
      this.#renderServices(service, ports),
      this.#renderStatus(status, "bad"),
      this.#element("td", "node"),
    );
  }

  #renderAddress(row: PageAddress): DomElement {
    const { status, since, moved, dhcp } = row;
    const node = this.#element("td", "node", row.announcers);
    if (moved) node.append(" ", this.#element("mark", "", "moved"));
    const details = [row.interface, since && `since ${this.#formatTime(Date.parse(since))}`].filter(Boolean);
    if (row.isHolderAnnouncing) node.append(this.#element("small", "", details.join(", ")));
    const address = this.#element("th", "", row.address, this.#element("small", "", `pool ${row.pool}`));
    if (dhcp) address.append(this.#element("small", "lease", `DHCP MAC ${dhcp.mac}`));
    if (dhcp?.end)
      address.append(this.#element("small", "lease", `lease until ${this.#formatTime(Date.parse(dhcp.end))}`));
    return this.#element(
      "tr",
      moved ? "moved" : "",
      address,
      this.#renderServices(row.services, row.ports),
      this.#renderStatus(status, row.hasProblem ? "bad" : status === "Announced" ? "good" : "quiet"),
      node,
    );
  }

  #renderServices(services: string, ports: string): DomElement {
    const names = services.split(",").map((name) => this.#element("div", "", name));
    return this.#element("td", "service", ...names, this.#element("small", "", ports.replaceAll(",", ", ")));
  }

  #renderStatus(status: string, tone: "good" | "bad" | "quiet"): DomElement {
    return this.#element("td", "status", this.#element("span", tone, status));
  }

  #element(tag: string, className: string, ...content: readonly (DomElement | string)[]): DomElement {
    const element = document.createElement(tag);
    element.className = className;
    element.append(...content);
    return element;
  }

  /** Formats the time, with the date unless it is today. */
  #formatTime(ms: number): string {
    const date = new Date(ms);
    const isToday = date.toDateString() === new Date().toDateString();
    const day = { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" } as const;
    return isToday ? date.toLocaleTimeString("en-GB") : date.toLocaleString("en-GB", day);
  }

  /** Shows only the rows that contain every word in the search box. */
  #applyFilter(): void {
    const words = document.getElementById("find").value.toLowerCase().split(/\s+/);
    for (const row of ["pending", "addresses"].flatMap((id) => [...document.getElementById(id).children])) {
      const text = [...row.children]
        .map((cell) => cell.textContent)
        .join(" ")
        .toLowerCase();
      row.hidden = !words.every((word) => text.includes(word));
    }
  }
}
