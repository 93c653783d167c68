import { getOrInsert, must } from "@bulrush/base";
import { type Address, type Family, formatAddress } from "@bulrush/ip";
import type { AddressBlock, ExternalClass } from "../classes/external-addresses.ts";
import { samplePacket, type TrafficSet, unionOf } from "../classes/traffic-set.ts";
import type { Flow, FlowEnd } from "@bulrush/verdict";
import type { PermittedConnection, Peer } from "./connectivity.ts";
import { networkPeers, type Share } from "./peers.ts";

/** One end of the traffic that is added to a {@link ConnectionTable}. */
export type Target = Share | ExternalClass;

/** A connection with its peers instead of their IDs. */
interface Row extends Omit<PermittedConnection, "from" | "to"> {
  readonly from: Peer;
  readonly to: Peer;
}

/** The traffic between two peers, or a peer and an external class, in one IP version. */
interface Cell {
  /** The first pair that was added, whose traffic is the first of `sets`. */
  readonly from: Target;
  readonly to: Target;
  readonly family: Family;
  readonly sets: Set<TrafficSet>;
  /** The number of pairs of pods that are allowed any traffic. */
  pairs: number;
}

/** Accumulates allowed traffic by peer, and merges external addresses and IP versions with the same traffic. */
export class ConnectionTable {
  readonly #cells = new Map<string, Cell>();

  /** The number of entries, before merging. */
  get size(): number {
    return this.#cells.size;
  }

  /** Adds the traffic of a pair, at most once. Equal sets must be the same object. Ignores pairs without a workload. */
  add(from: Target, to: Target, family: Family, traffic: TrafficSet): void {
    const pairs = countOf(from) * (countOf(to) - (from === to ? 1 : 0));
    if (pairs === 0 || (podsOf(from) === undefined && podsOf(to) === undefined)) return;
    const key = `${keyOf(from)}\n${keyOf(to)}\n${family}`;
    const cell = getOrInsert(this.#cells, key, () => ({ from, to, family, sets: new Set<TrafficSet>(), pairs: 0 }));
    cell.sets.add(traffic);
    cell.pairs += pairs;
  }

  /** Yields the merged connections, unsorted. */
  *rows(): Generator<Row> {
    const summaries = [...this.#cells.values()].map((cell) => ({ cell, summary: summarize(cell) }));
    const groups = Map.groupBy(summaries, ({ cell, summary }) => {
      const ends = [cell.from, cell.to].map((end) => ("peer" in end ? keyOf(end) : `IPv${cell.family}`));
      return JSON.stringify([ends, summary]);
    });
    for (const group of groups.values()) {
      const { cell, summary } = must(group[0], "cell");
      const ipVersions = [...new Set(group.map((member) => member.cell.family))];
      const { from, to } = cell;
      if ("peer" in from && "peer" in to) {
        yield { from: from.peer, to: to.peer, ...summary, ipVersions, example: exampleOf(cell) };
        continue;
      }
      const cells = new Map(group.flatMap(({ cell: own }) => blocksOf(own).map((block) => [block, own])));
      for (const [network, block] of networkPeers(new Set(cells.keys())))
        yield {
          from: "peer" in from ? from.peer : network,
          to: "peer" in to ? to.peer : network,
          ...summary,
          ipVersions,
          example: exampleOf(must(cells.get(block), network.id), block.sample),
        };
    }
  }
}

function keyOf(target: Target): string {
  return "peer" in target ? `${target.peer.kind} ${target.peer.id}` : formatAddress(target.address);
}

function countOf(target: Target): number {
  return "peer" in target ? Math.max(1, target.endpoints.length) : 1;
}

function podsOf(target: Target): number | undefined {
  return "peer" in target ? target.peer.pods : undefined;
}

function blocksOf({ from, to }: Cell): readonly AddressBlock[] {
  return [from, to].flatMap((target) => ("peer" in target ? [] : target.blocks));
}

function summarize({ from, to, sets, pairs }: Cell): Pick<PermittedConnection, "traffic" | "isPartial"> {
  const isSamePeer = "peer" in from && "peer" in to && from.peer === to.peer;
  const allPairs = (podsOf(from) ?? 1) * ((podsOf(to) ?? 1) - (isSamePeer ? 1 : 0));
  const traffic = sets.size === 1 ? must([...sets][0], "traffic") : unionOf([...sets].flat());
  return { traffic, ...((sets.size > 1 || pairs < allPairs) && { isPartial: true }) };
}

/** Returns an allowed flow of a cell. `external` replaces the address of the cell's external class. */
function exampleOf({ from, to, family, sets }: Cell, external?: Address): Flow {
  const endOf = (target: Target, other: Target, index: number): FlowEnd => {
    if (!("peer" in target)) return { address: formatAddress(external ?? target.address) };
    const node = "peer" in other ? other.endpoints[0]?.node : undefined;
    const remote =
      node === undefined ? undefined : target.endpoints.find(({ resolved }) => resolved.workload?.id.hostname !== node);
    const member = remote ?? target.endpoints[index];
    if (member === undefined) return { domain: target.peer.id.replace("*", "any") };
    // Only a named node sends from its tunnel address.
    if (target === from && member.node !== undefined && "address" in member.end) return { host: member.node };
    const address = member.addresses.find((candidate) => candidate.family === family);
    return "address" in member.end && address !== undefined ? { address: formatAddress(address) } : member.end;
  };
  return {
    source: endOf(from, to, 0),
    destination: endOf(to, from, from === to ? 1 : 0),
    ...samplePacket(must([...sets][0]?.[0], "traffic")),
    ipVersion: family,
  };
}
