/**
 * The page's script. The browser gets the text of this class, so it may use nothing from outside of itself but what a browser has. Whatever
 * comes from the cluster is set as text and never as markup.
 */
import type { PageAddress, PagePool, PageState, TimedMove } from "./page-state.ts";
import type { NodeRow } from "./status.ts";

/** As much of an HTMLElement as is used: the types of browsers would give all other files their global names as well. */
interface Part {
  textContent: string | null;
  className: string;
  hidden: boolean;
  value: string;
  readonly style: { backgroundSize: string };
  readonly children: Iterable<Part>;
  append(...content: readonly (Part | string)[]): void;
  replaceChildren(...content: readonly Part[]): void;
  addEventListener(type: string, run: () => void): void;
}

declare const document: {
  title: string;
  readonly hidden: boolean;
  createElement(tag: string): Part;
  getElementById(id: string): Part;
};

export class Browser {
  /** What each list shows: it is drawn again only when that changes, so that nothing flickers and what is selected stays so. */
  readonly #drawn: Record<string, string> = {};
  /** So often in a row nothing has come: once is the moment in which another controller takes over. */
  #failed = 0;

  start(): void {
    document.getElementById("find").addEventListener("input", () => this.#find());
    void this.#follow();
  }

  async #follow(): Promise<never> {
    for (;;) {
      const startMs = Date.now();
      // A tab in the background costs the cluster nothing.
      if (!document.hidden) await this.#look();
      // Each second; where thousands of addresses keep the controller busy for longer, it has nine tenths of its time for itself.
      const pauseMs = this.#failed > 0 ? 1_000 : Math.max(1_000, 9 * (Date.now() - startMs));
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  async #look(): Promise<void> {
    const late = document.getElementById("late");
    try {
      const answer = await fetch("state", { signal: AbortSignal.timeout(5_000) });
      if (answer.ok) this.#draw((await answer.json()) as PageState);
      late.textContent = answer.ok ? "" : await answer.text();
      this.#failed = 0;
    } catch {
      this.#failed += 1;
      if (this.#failed > 2)
        late.textContent =
          "Connection lost. This page may be out of date. Check that kubectl berth ui is still running.";
    }
    late.hidden = late.textContent === "";
  }

  #draw({ problems, pools, nodes, moves, addresses }: PageState): void {
    const count = problems.length;
    const verdict = document.getElementById("verdict");
    const text = count === 0 ? "No problems" : count === 1 ? "1 problem" : `${count} problems`;
    // It is read out when it changes.
    if (verdict.textContent !== text) verdict.textContent = text;
    verdict.className = count === 0 ? "good" : "bad";
    document.title = count === 0 ? "Berth" : `(${count}) Berth`;
    this.#list("problems", problems, (problem) => this.#make("li", "", problem));
    this.#list("pools", pools, (pool) => this.#pool(pool));
    this.#list("nodes", nodes, (node) => this.#node(node));
    this.#list("moves", moves, (move) => this.#move(move));
    this.#list("addresses", addresses, (address) => this.#address(address));
    document.getElementById("main").hidden = false;
  }

  #list<T>(id: string, all: readonly T[], draw: (one: T) => Part): void {
    const text = JSON.stringify(all);
    if (this.#drawn[id] === text) return;
    this.#drawn[id] = text;
    document.getElementById(id).replaceChildren(...all.map(draw));
    document.getElementById(`${id}-count`).textContent = String(all.length);
    if (id === "addresses") this.#find();
  }

  #pool({ name, addresses, use }: PagePool): Part {
    const bars = use.map(({ text, share }) => {
      const fill = this.#make("i", share === 1 ? "full" : "");
      // One address of a large range is seen as well.
      fill.style.backgroundSize = `${share === 0 ? 0 : Math.max(2, share * 100)}% 100%`;
      return this.#make("div", "use", this.#make("span", "", share === 1 ? `${text}, full` : text), fill);
    });
    const none = use.length === 0 ? [this.#make("div", "bad", "no allocatable addresses")] : [];
    return this.#make("li", "", this.#make("b", "", name), ...bars, ...none, this.#make("small", "", addresses));
  }

  #node({ name, speaker, holds, notes }: NodeRow): Part {
    const held = holds === 1 ? "1 address" : `${holds} addresses`;
    const parts = [this.#make("b", "", name), this.#make("span", "", held)];
    if (speaker !== "runs")
      parts.push(this.#make("div", "bad", speaker === "silent" ? "speaker is unresponsive" : "speaker is missing"));
    return this.#make("li", "", ...parts, ...notes.map((note) => this.#make("small", "", note)));
  }

  #move({ atMs, address, services, what }: TimedMove): Part {
    const head = [this.#make("b", "", address), this.#make("time", "", this.#time(atMs))];
    return this.#make("li", "", ...head, this.#make("div", "", what), this.#make("small", "", services));
  }

  #address({ address, services, node, interface: name, pool, since, moved }: PageAddress): Part {
    const holder = this.#make("td", node === "" ? "node bad" : "node", node || "<none>");
    if (moved) holder.append(" ", this.#make("mark", "", "moved"));
    return this.#make(
      "tr",
      moved ? "moved" : "",
      this.#make("th", "", address),
      this.#make("td", "service", services || "<none>"),
      holder,
      this.#make("td", "wide", name),
      this.#make("td", "wide", pool),
      this.#make("td", "since", since === "" ? "" : this.#time(Date.parse(since))),
    );
  }

  #make(tag: string, className: string, ...content: readonly (Part | string)[]): Part {
    const part = document.createElement(tag);
    part.className = className;
    part.append(...content);
    return part;
  }

  /** The time of today; of any other day the day as well. */
  #time(ms: number): string {
    const at = new Date(ms);
    const isToday = at.toDateString() === new Date().toDateString();
    const day = { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" } as const;
    return isToday ? at.toLocaleTimeString("en-GB") : at.toLocaleString("en-GB", day);
  }

  /** Leaves the addresses in which every word that was typed is found. */
  #find(): void {
    const words = document.getElementById("find").value.toLowerCase().split(/\s+/);
    for (const row of document.getElementById("addresses").children) {
      const text = [...row.children]
        .map((cell) => cell.textContent)
        .join(" ")
        .toLowerCase();
      row.hidden = !words.every((word) => text.includes(word));
    }
  }
}
