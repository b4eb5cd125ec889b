/** Builds BGPPeers from the peers read from another load balancer's configuration. */
import { namedPeers } from "../../../lib/model/bgp/rules.ts";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { type LabelSelector, labelSelectorJson } from "../../../lib/model/selector.ts";
import { addNote, addProblem, type Report } from "../input/report.ts";
import { type Announcement, isValidName, uniqueValidName } from "../pools/pools.ts";
import { areDisjoint, intersectSelectors, matchesEverything } from "../pools/selectors.ts";
import { type PasswordSecrets, planSecret } from "./passwords.ts";
import type { PeerDraft } from "./peer-fields.ts";

/** A BGPPeer manifest, ready to apply. */
export interface PeerObject {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: "BGPPeer";
  readonly metadata: { readonly name: string };
  readonly spec: JsonObject;
}

export interface ImportedPeers {
  readonly objects: readonly PeerObject[];
  /** The names of the BGPPeers that each original peer became. */
  readonly newNames: ReadonlyMap<string, readonly string[]>;
  /** Shell commands that create the Secrets for the passwords. */
  readonly secretCommands: readonly string[];
}

/** One node group of a draft. */
interface NamedPeer {
  readonly draft: PeerDraft;
  readonly name: string;
  readonly localASN: number;
  readonly selector: LabelSelector;
}

const BGP_PORT = 179;
/** The default of MetalLB's native mode and of OpenELB. It is kept, because some routers refuse Berth's 9 seconds. */
const PREVIOUS_HOLD_SECONDS = 90;

/** @param speakerSelector the nodes on which the previous speakers ran. The router knows only those as neighbors. */
export function importPeers(
  report: Report,
  readPeers: (report: Report) => readonly PeerDraft[],
  pools: readonly Announcement[],
  speakerSelector: LabelSelector | undefined,
): ImportedPeers {
  const drafts = readNeededPeers(report, readPeers, pools);
  // A name that a route mentions must not go to another router, even if that peer was not imported.
  const taken = new Set([
    ...drafts.map(({ name }) => name),
    ...pools.flatMap(({ bgp }) => (bgp ? namedPeers(bgp) : [])),
  ]);
  const peers = drafts.flatMap((draft) => splitPeer(report, draft, speakerSelector, taken));
  noteSharedRouters(report, peers);
  if (drafts.length > 0) {
    const text =
      "A router accepts one BGP session from each node. Stop the old speakers before you apply the BGPPeers (see docs/migrating.md)";
    addNote(report, "", text);
  }
  if (drafts.some(({ holdSeconds, bfd }) => holdSeconds === undefined && bfd === undefined)) {
    const text = `Peers without a hold time got holdSeconds: ${PREVIOUS_HOLD_SECONDS}, because some routers refuse Berth's default of 9. Remove it to detect a dead node sooner`;
    addNote(report, "", text);
  }
  const secrets: PasswordSecrets = new Map();
  const objects = peers.map((peer) => buildPeerObject(report, peer, secrets));
  const byDraft = [...Map.groupBy(peers, ({ draft }) => draft.name)];
  return {
    objects,
    newNames: new Map(byDraft.map(([name, parts]) => [name, parts.map((part) => part.name)])),
    secretCommands: [...secrets.values()].map(({ command }) => command),
  };
}

/** Returns each peer once. Without a BGP pool it returns none, so that leftover peers cannot fail a layer 2 import. */
function readNeededPeers(
  report: Report,
  readPeers: (report: Report) => readonly PeerDraft[],
  pools: readonly Announcement[],
): readonly PeerDraft[] {
  if (pools.every(({ bgp }) => bgp === undefined)) {
    const text = "Not imported, because no imported pool uses BGP. Check that the input is complete";
    for (const { name } of readPeers({ notes: [], problems: [] })) addNote(report, `BGPPeer ${name}`, text);
    return [];
  }
  const settingsOf = (draft: PeerDraft) => JSON.stringify({ ...draft, at: null, password: draft.password?.identity });
  return [...Map.groupBy(readPeers(report), ({ name }) => name).values()].flatMap(([first, ...copies]) => {
    if (first === undefined) return [];
    const reason = `duplicate peer name, with settings that differ from those in ${first.at.file}, document ${first.at.document}. Import only the peer that is in use`;
    for (const copy of copies)
      if (settingsOf(copy) !== settingsOf(first)) addProblem(report, copy.at, copy.name, reason);
    return first;
  });
}

/** Adds the new names to `taken`. */
function splitPeer(
  report: Report,
  draft: PeerDraft,
  speakerSelector: LabelSelector | undefined,
  taken: Set<string>,
): readonly NamedPeer[] {
  const parts = draft.nodeGroups.map(({ localASN, selector }, index) => {
    const name = index === 0 && isValidName(draft.name) ? draft.name : uniqueValidName(draft.name, taken);
    taken.add(name);
    return { draft, name, localASN, selector: intersectSelectors(selector, speakerSelector) };
  });
  const names = parts.map(({ name }) => name).join(", ");
  const reason = parts.length > 1 ? "a BGPPeer has only one nodeSelector and localASN" : "its name is not valid";
  if (names !== draft.name) addNote(report, `BGPPeer ${draft.name}`, `Imported as ${names}, because ${reason}`);
  return parts;
}

function noteSharedRouters(report: Report, peers: readonly NamedPeer[]): void {
  const byRouter = Map.groupBy(peers, ({ draft }) => JSON.stringify([draft.router, draft.port ?? BGP_PORT]));
  for (const group of byRouter.values()) {
    for (const [index, { name, selector }] of group.entries()) {
      const other = group.slice(0, index).find((earlier) => !areDisjoint(earlier.selector, selector));
      if (other === undefined) continue;
      const text = `BGPPeer ${other.name} has the same router. A node that matches both uses only one, and reports DuplicatePeer for the other. If there is such a node, change a nodeSelector`;
      addNote(report, `BGPPeer ${name}`, text);
    }
  }
}

function buildPeerObject(report: Report, peer: NamedPeer, secrets: PasswordSecrets): PeerObject {
  const { name, localASN, selector } = peer;
  const { asn, router, port, holdSeconds = PREVIOUS_HOLD_SECONDS, restartSeconds, bfd, password } = peer.draft;
  const spec = {
    asn,
    localASN,
    ...router,
    port: port === BGP_PORT ? undefined : port,
    nodeSelector: matchesEverything(selector) ? undefined : labelSelectorJson(selector),
    holdSeconds,
    restartSeconds,
    bfd,
    passwordSecret: password && planSecret(report, `BGPPeer ${name}`, password, secrets),
  };
  // The round trip drops the undefined fields.
  return { apiVersion: API_VERSION, kind: "BGPPeer", metadata: { name }, spec: JSON.parse(JSON.stringify(spec)) };
}
