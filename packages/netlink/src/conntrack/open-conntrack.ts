import { closing } from "@bulrush/base";
import { type Family, familyOf } from "@bulrush/ip";
import { hasErrno } from "../errors.ts";
import { NETLINK_NETFILTER, NLA_F_NESTED } from "../message/header.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { AF_UNSPEC } from "../route/constants.ts";
import { kernelFamily } from "../route/text-codec.ts";
import { NetlinkSocket } from "../socket/netlink-socket.ts";
import {
  CTA,
  decodeEnds,
  decodeFlow,
  type ConntrackSources,
  type ConntrackFilter,
  isClosedFlow,
  writeFilter,
} from "./flow-codec.ts";
import type { ConntrackConnection, ConntrackFlow, FlowEntry } from "./flow.ts";

/** ctnetlink message types: the high byte is the nfnetlink subsystem (1) and the low byte is the command. */
const CT_NEW = 1 << 8;
const CT_GET = (1 << 8) | 1;
const CT_DELETE = (1 << 8) | 2;

/**
 * The most addresses of one IP family for which flows are listed with the kernel's filter. The filter takes one
 * address and one direction, and each filtered dump walks the whole hash table. It is cheaper than listing the family
 * only for a few addresses, and only if the family has {@link FLOWS_PER_FILTER} flows per address.
 */
const MAX_FILTERED_ADDRESSES = 3;
const FLOWS_PER_FILTER = 15_000;

/** Encodes the body of a dump request. */
type DumpRequest = (writer: MessageWriter) => void;

interface ConntrackOptions {
  /** Overrides {@link FLOWS_PER_FILTER}. */
  readonly flowsPerFilter?: number;
}

/** Opens a conntrack connection in the current network namespace. The caller closes it. Throws NETLINK_SYSCALL. */
export function openConntrack(options: ConntrackOptions = {}): ConntrackConnection {
  return createConntrack(() => NetlinkSocket.open(NETLINK_NETFILTER), options.flowsPerFilter);
}

/**
 * Lists all IPv4 and IPv6 flows of the current network namespace, reading 32 KiB at a time. After each read, it also
 * yields `undefined`, so that the caller can pause. The caller must finish the iterator or call its `return`. Throws a
 * NetlinkError.
 *
 * @param options `skipsClosed` omits closed TCP connections, which are most of a busy node's table, without decoding them.
 */
export function* dumpFlows(options: { readonly skipsClosed?: boolean } = {}): Generator<ConntrackFlow | undefined> {
  using socket = closing(NetlinkSocket.open(NETLINK_NETFILTER, {}));
  const decode = (message: MessageReader): ConntrackFlow | undefined =>
    options.skipsClosed === true && isClosedFlow(message) ? undefined : decodeFlow(message);
  for (const part of socket.dumpInParts("List flows", CT_GET, dumpRequest(AF_UNSPEC), decode)) {
    yield* part;
    yield undefined;
  }
}

/** Creates a conntrack connection that owns the sockets that `openSocket` returns. */
export function createConntrack(
  openSocket: () => Pick<NetlinkSocket, "dump" | "dumpInParts" | "request" | "close">,
  flowsPerFilter: number = FLOWS_PER_FILTER,
): ConntrackConnection {
  const socket = openSocket();
  /** The number of flows of each IP family when `flowsOf` or `listAddresses` last listed all of them. */
  const sizes = { 4: 0, 6: 0 };
  /**
   * Cleared once a filtered dump has returned a flow that does not match. Kernels before 5.8 ignore the filter, and
   * ctnetlink_filter_match_tuple() of many later ones inverts the comparison of IPv6 addresses.
   */
  const canFilter = { 4: true, 6: true };

  function dump<T>(request: DumpRequest, decode: (flow: ConntrackFlow, message: MessageReader) => T | undefined): T[] {
    return socket.dump("List flows", CT_GET, request, withFlow(decode));
  }

  function flows({ originalDestination: address }: { originalDestination?: string } = {}): ConntrackFlow[] {
    if (address === undefined) return dump(dumpRequest(AF_UNSPEC), (flow) => flow);
    const family = familyOf(address);
    // An inverted IPv6 filter could return nothing, which looks like a correct answer.
    const filter = family === 4 ? ({ direction: "original", end: "destination", address } as const) : undefined;
    const request = dumpRequest(kernelFamily(family), filter);
    return dump(request, (flow) => (flow.original.destination === address ? flow : undefined));
  }

  function forEachFlow(visit: (flow: ConntrackFlow) => void, markMask?: number): void {
    const request = (writer: MessageWriter): void => {
      writeNfgen(writer, AF_UNSPEC);
      if (markMask === undefined) return;
      writer.attrU32be(CTA.MARK, markMask);
      writer.attrU32be(CTA.MARK_MASK, markMask);
    };
    dump(request, (flow) => {
      visit(flow);
    });
  }

  function* flowsOf(addresses: Iterable<string>): Generator<readonly FlowEntry[]> {
    const wanted = new Set(addresses);
    using dumps = closing(openSocket());
    const decodeEntry = withFlow(entryOf);
    const list = (family: number, filter: ConntrackFilter | undefined, onFlow: (ends: ConntrackSources) => void) =>
      dumps.dumpInParts("List flows", CT_GET, dumpRequest(family, filter), (message) => {
        const ends = decodeEnds(message);
        if (ends === undefined) return undefined;
        onFlow(ends);
        return wanted.has(ends.original) || wanted.has(ends.reply) ? decodeEntry(message) : undefined;
      });
    const unfiltered: Family[] = [];
    for (const [family, sources] of Map.groupBy(wanted, familyOf)) {
      const isFiltered = sources.length <= MAX_FILTERED_ADDRESSES && sizes[family] >= sources.length * flowsPerFilter;
      for (const source of isFiltered ? sources : [])
        for (const direction of ["original", "reply"] as const)
          if (canFilter[family])
            yield* list(kernelFamily(family), { direction, end: "source", address: source }, (ends) => {
              canFilter[family] &&= ends[direction] === source;
            });
      if (!isFiltered || !canFilter[family]) unfiltered.push(family);
    }
    const [first, second] = unfiltered;
    if (first === undefined) return;
    for (const family of unfiltered) sizes[family] = 0;
    yield* list(second === undefined ? kernelFamily(first) : AF_UNSPEC, undefined, ({ family }) => sizes[family]++);
  }

  function* listAddresses(): Generator<ReadonlySet<string>> {
    using dumps = closing(openSocket());
    const counts = { 4: 0, 6: 0 };
    for (const part of dumps.dumpInParts("List flows", CT_GET, dumpRequest(AF_UNSPEC), decodeEnds)) {
      const found = new Set<string>();
      for (const { family, original, reply } of part) {
        counts[family]++;
        found.add(original).add(reply);
      }
      yield found;
    }
    Object.assign(sizes, counts);
  }

  function entryOf(flow: ConntrackFlow, message: MessageReader): FlowEntry {
    const identity: [type: number, value: Uint8Array][] = [];
    const attributes = message.attributes(NFGEN_BYTES);
    while (attributes.next()) {
      if (attributes.type === CTA.TUPLE_ORIG)
        identity.push([CTA.TUPLE_ORIG | NLA_F_NESTED, attributes.bytes().slice()]);
      // With the ID, a late deletion spares a newer flow that has the same addresses and ports.
      else if (attributes.type === CTA.ZONE || attributes.type === CTA.ID)
        identity.push([attributes.type, attributes.bytes().slice()]);
    }
    const identify = (writer: MessageWriter): void => {
      writeNfgen(writer, kernelFamily(flow.family));
      for (const [type, value] of identity) writer.attrBytes(type, value);
    };
    return { flow, delete: () => deleteEntry(identify) };
  }

  function deleteEntry(identify: (writer: MessageWriter) => void, mustExpire = false): boolean {
    try {
      if (mustExpire)
        socket.request("Expire flow", CT_NEW, 0, (writer) => {
          identify(writer);
          writer.attrU32be(CTA.TIMEOUT, 0);
        });
      socket.request("Delete flow", CT_DELETE, 0, identify);
      return true;
    } catch (error) {
      if (hasErrno(error, "ENOENT")) return mustExpire;
      // Kernels before 6.4 refuse to delete a flow that the host's firewall has offloaded to a flowtable, but any lookup
      // removes an entry that has expired.
      if (hasErrno(error, "EBUSY") && !mustExpire) return deleteEntry(identify, true);
      throw error;
    }
  }

  function entriesWhere(matches: (flow: ConntrackFlow) => boolean): FlowEntry[] {
    // One dump covers both IP families, because each dump walks the hash table that all namespaces share.
    return dump(dumpRequest(AF_UNSPEC), (flow, message) => (matches(flow) ? entryOf(flow, message) : undefined));
  }

  function deleteFlowsWhere(matches: (flow: ConntrackFlow) => boolean): number {
    let deleted = 0;
    let failure: unknown;
    for (const entry of entriesWhere(matches))
      try {
        deleted += Number(entry.delete());
      } catch (error) {
        failure ??= error;
      }
    if (failure !== undefined) throw failure;
    return deleted;
  }

  return {
    flows,
    forEachFlow,
    flowsOf,
    addresses: listAddresses,
    deleteFlowsWhere,
    close: () => socket.close(),
  };
}

function dumpRequest(family: number, filter?: ConntrackFilter): DumpRequest {
  return (writer) => {
    writeNfgen(writer, family);
    if (filter !== undefined) writeFilter(writer, filter);
  };
}

/** Returns a message decoder that passes IPv4 and IPv6 flows to `decode`, and skips other entries. */
function withFlow<T>(
  decode: (flow: ConntrackFlow, message: MessageReader) => T,
): (message: MessageReader) => T | undefined {
  return (message) => {
    const flow = decodeFlow(message);
    return flow && decode(flow, message);
  };
}
