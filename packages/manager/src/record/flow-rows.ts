/** Merges named flows into one row per connection, within bounds. See docs/design/flows.md#storage. */
import { addCount, addMember, getOrInsert, maxOf, minOf } from "@bulrush/base";
import { type Cidr, containsCidr, formatCidr, maskCidr, NOT_PUBLIC, parseCidr, siteOf } from "@bulrush/ip";
import { connectionKey, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { sql } from "kysely";
import { addLoss, type Ledger, ledgerOf, saveLedgers } from "./coverage.ts";
import { chunks } from "./chunks.ts";
import { type Database, digest, loadJson, type Meta, save, type Tables } from "./database.ts";
import type { NamedFlow, PodRanges } from "./naming.ts";
import { identityOf, type ThinPeer } from "./tenures.ts";

/** The rows of one account. */
const MAX_ANSWERED = 100_000;
const MAX_OTHERS = 2500;
/** Beyond this many rows in all, only accounts below `RESERVED_ROWS` grow, and beyond twice as many, none. */
const MAX_FLOWS = 4_000_000;
const RESERVED_ROWS = 100;
const MAX_ROW_BYTES = 16_384;
/** The outside peers of one connection get this many rows at each prefix length, before the next one is used. */
const MAX_PER_PREFIX = 32;
const PREFIXES = { 4: [32, 24, 16, 8], 6: [128, 64, 48, 16] } as const;
/** The other label sets that a row remembers of each end. */
const MAX_EARLIER = 8;

/** `earlier` has the traits of the end's other pods, each with its last time, latest first. */
export type StoredPeer = ThinPeer & { readonly earlier?: readonly (readonly [traits: string, lastMs: number])[] };

/**
 * All connections of a row have the same outcome, so `answered` is only 0 or 1. `open` is the most connections that a
 * dump of a conntrack table found, which is a lower bound of the count.
 */
export type StoredFlow = RecordedFlow & Record<"source" | "destination", StoredPeer> & { readonly open: number };

interface Part {
  readonly flow: StoredFlow;
  readonly outcome: "answered" | "unanswered" | "denied";
  readonly key: string;
  /** For an outside peer, the networks into which it may be summed, narrowest first. */
  readonly networks: readonly Cidr[];
}

/** Stores flows, and returns them as they were before the merge, with counts that are increments. */
export async function storeFlows(db: Database, meta: Meta, flows: readonly NamedFlow[], ranges: PodRanges) {
  const split = flows.map(({ isOngoing = false, ...flow }) => ({
    flow,
    isOngoing,
    parts: partsOf(flow, isOngoing, ranges),
  }));
  const parts = split.flatMap((each) => each.parts);
  const ids = await placeParts(db, parts);
  const stored = await loadJson<StoredFlow>(db, "flows", ids.values());
  const rows = new Map<string, Tables["flows"]>();
  const added = new Map<string, number>();
  const accounts = new Map<string, Account>();
  const fresh = new Set<Part>();
  for (const [part, id] of ids) {
    const old = stored.get(id);
    const flow = merge(old, part.flow);
    const json = JSON.stringify(flow);
    if (json.length > MAX_ROW_BYTES) continue;
    const account = accountOf(part);
    if (old === undefined) {
      fresh.add(part);
      addCount(added, account.id, 1);
      accounts.set(account.id, account);
    }
    stored.set(id, flow);
    const { source, destination } = flow;
    const namespace = localEnd(flow).namespace ?? "";
    rows.set(id, {
      id,
      namespace,
      peer_namespace: (flow.direction === "egress" ? destination : source).namespace ?? null,
      account: account.id,
      opener: namespace + identityOf(source).slice(0, 8),
      pool: part.networks.length > 0 ? part.key : null,
      verdict: flow.decision.verdict,
      last_ms: flow.count > 0 || flow.open > 0 ? flow.lastMs : 0,
      source: source.traits ?? null,
      destination: destination.traits ?? null,
      json,
    });
  }
  await save(db, "flows", rows.values(), ["last_ms", "source", "destination", "json"]);
  meta.flows += fresh.size;
  await enforceLimits(db, meta, accounts, added);
  // The connections of a table dump count only for a flow that is new.
  return split.map(
    ({ flow, isOngoing, parts: own }): NamedFlow =>
      isOngoing && !own.some((part) => fresh.has(part)) ? { ...flow, count: 0, answered: 0 } : flow,
  );
}

/**
 * Splits a flow by its outcomes. An answer that arrives in a later upload than its attempt gives the unanswered part a
 * negative count, which takes the attempt back.
 */
function partsOf(flow: NamedFlow, isOngoing: boolean, ranges: PodRanges): Part[] {
  const { count, answered } = flow;
  const counts = flow.decision.verdict === "deny" ? { denied: count } : { answered, unanswered: count - answered };
  const far = flow.direction === "egress" ? "destination" : "source";
  // The backends of a Service are few, and a draft needs their addresses.
  const isSummed = flow[far].kind === "external" && (far === "source" || flow.service === undefined);
  const networks = isSummed ? networksOf(flow[far].address, ranges) : [];
  const key = connectionKey(networks.length > 0 ? { ...flow, [far]: { ...flow[far], name: "" } } : flow, identityOf);
  return (Object.entries(counts) as [Part["outcome"], number][])
    .filter(([, number]) => number !== 0)
    .map(([outcome, number]) => {
      const totals = isOngoing ? { count: 0, open: Math.max(0, number) } : { count: number, open: 0 };
      const part = { ...flow, ...totals, answered: outcome === "answered" ? 1 : 0 };
      return { flow: part, outcome, key: digest(outcome + key), networks };
    });
}

/** No network holds a pod's address, or both public and private ones. */
function networksOf(address: string, { sites }: PodRanges): Cidr[] {
  const host = parseCidr(address);
  if (host === undefined || sites.lookup(host) !== undefined) return [];
  const isMixed = (network: Cidr): boolean =>
    sites.descendants(network).next().done !== true ||
    NOT_PUBLIC.some((each) => containsCidr(each, network) || containsCidr(network, each));
  return PREFIXES[host.family]
    .map((prefixLength) => maskCidr({ ...host, prefixLength }))
    .filter((network) => network.prefixLength >= siteOf(host).prefixLength || !isMixed(network));
}

/** Returns the ID of each part's row. An outside peer gets the narrowest network that has a row, or room for one. */
async function placeParts(db: Database, parts: readonly Part[]): Promise<Map<Part, string>> {
  const levels = new Map<string, Set<string>>();
  const levelOf = (id: string): string => id.replace(/ .*\//, "/");
  for (const pools of chunks(parts.flatMap(({ key, networks }) => (networks.length > 0 ? key : []))))
    for (const { id } of await db.selectFrom("flows").select("id").where("pool", "in", pools).execute())
      addMember(levels, levelOf(id), id);
  const place = ({ key, networks }: Part): string => {
    const ids = networks.map((network) => `${key} ${formatCidr(network)}`);
    const rowsAt = (id: string): Set<string> => getOrInsert(levels, levelOf(id), () => new Set());
    const id = ids.find((each) => rowsAt(each).has(each) || rowsAt(each).size < MAX_PER_PREFIX) ?? ids.at(-1);
    if (id !== undefined) rowsAt(id).add(id);
    return id ?? key;
  };
  return new Map(parts.map((part) => [part, place(part)]));
}

/** Adds the totals. The details, such as the decision and the addresses, are those of the later flow. */
function merge(old: StoredFlow | undefined, added: StoredFlow): StoredFlow {
  if (old === undefined) return added;
  const count = Math.min(old.count + added.count, Number.MAX_SAFE_INTEGER);
  if (added.count < 0) return { ...old, count, open: 0 };
  if (old.count <= 0 && old.open === 0) return { ...added, count };
  const [earlier, later] = old.lastMs > added.lastMs ? [added, old] : [old, added];
  return {
    ...later,
    source: mergePeers(earlier.source, later.source, earlier.lastMs),
    destination: mergePeers(earlier.destination, later.destination, earlier.lastMs),
    count,
    open: Math.max(old.open, added.open),
    firstMs: Math.min(old.firstMs, added.firstMs),
  };
}

function mergePeers(old: StoredPeer, latest: StoredPeer, oldMs: number): StoredPeer {
  if (latest.kind === "external" && old.name !== latest.name) {
    // The smallest network that has every address, so that a policy which covers them all also covers the row.
    let network = parseCidr(old.name) as Cidr;
    while (!containsCidr(network, parseCidr(latest.name) as Cidr) && network.prefixLength > 0)
      network = maskCidr({ ...network, prefixLength: network.prefixLength - 1 });
    return { ...latest, name: formatCidr(network) };
  }
  if (old.traits === undefined || (old.traits === latest.traits && old.earlier === undefined)) return latest;
  const seen = [[old.traits, oldMs] as const, ...(old.earlier ?? []), ...(latest.earlier ?? [])];
  const others = new Map(seen.filter(([traits]) => traits !== latest.traits).sort(([, a], [, b]) => a - b));
  return { ...latest, earlier: [...others].sort(([, a], [, b]) => b - a).slice(0, MAX_EARLIER) };
}

interface Account {
  readonly id: string;
  readonly limit: number;
  /** Whether an eviction leaves a gap in the rows' namespace, and whether that also lowers its coverage. */
  readonly eviction: "silent" | "gap" | "loss";
}

/** Rows evict only those of the same account, so a namespace pays for the connections that it opens. */
function accountOf({ flow, outcome }: Part): Account {
  const { source, node, unverified } = flow;
  const { namespace } = localEnd(flow);
  const account = (owner: unknown[], eviction: Account["eviction"]): Account => {
    const limit = outcome === "answered" && !unverified ? MAX_ANSWERED : MAX_OTHERS;
    return { id: digest(JSON.stringify([outcome, owner])), limit, eviction };
  };
  if (unverified) return account(["unverified", node], "silent");
  if (namespace === undefined) return account(["host", node], "gap");
  if (source.namespace === undefined) return account([source.kind, namespace], outcome === "answered" ? "loss" : "gap");
  if (outcome !== "answered") return account(["from", source.namespace], "gap");
  return account(["between", source.namespace, namespace], source.namespace === namespace ? "loss" : "gap");
}

/** Within an account that is too large, the workloads that opened the most different connections lose their oldest. */
async function enforceLimits(db: Database, meta: Meta, accounts: Map<string, Account>, added: Map<string, number>) {
  const reserved = meta.flows > 2 * MAX_FLOWS ? 0 : meta.flows > MAX_FLOWS ? RESERVED_ROWS : Infinity;
  for (const ids of chunks(accounts.keys())) {
    const sizes = db.selectFrom("flows").select(["account", sql<string>`count(*)`.as("rows")]);
    for (const { account, rows } of await sizes.where("account", "in", ids).groupBy("account").execute()) {
      const [size, { limit, eviction }] = [Number(rows), accounts.get(account) as Account];
      // Making room for more than is needed keeps evictions rare.
      const room = size > limit ? Math.floor(0.9 * limit) : size;
      const excess = size - Math.min(room, Math.max(reserved, size - (added.get(account) ?? 0)));
      if (excess === 0) continue;
      const victims = db
        .selectFrom("flows")
        .select("id")
        .where("account", "=", account)
        .orderBy(sql`row_number() OVER (PARTITION BY opener ORDER BY last_ms DESC)`, "desc")
        .limit(excess);
      const evicted = await db
        .deleteFrom("flows")
        .where("id", "in", victims)
        .returning(["namespace", "last_ms"])
        .execute();
      meta.flows -= evicted.length;
      const real = eviction === "silent" ? [] : evicted.filter(({ last_ms }) => last_ms > 0);
      const byLedger = Map.groupBy(real, ({ namespace }) => `/${namespace}`);
      const ledgers = await loadJson<Ledger>(db, "ledgers", byLedger.keys());
      for (const [id, lost] of byLedger) {
        const times = lost.map(({ last_ms }) => last_ms);
        const [fromMs, toMs] = [minOf(times), maxOf(times)];
        const message = "Too many different flows, as in a port scan or a flood; some were evicted";
        const gap = { kind: "over-limit", namespace: id.slice(1), fromMs, toMs, message } as const;
        const ledger = ledgerOf(ledgers, id, toMs);
        ledger.toMs = Math.max(ledger.toMs, toMs);
        addLoss(ledger, { ...gap, lostMs: eviction === "loss" ? toMs - fromMs : 0 });
      }
      await saveLedgers(db, ledgers);
    }
  }
}
