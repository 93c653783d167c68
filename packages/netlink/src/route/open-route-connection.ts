import { closing, must } from "@bulrush/base";
import { hasErrno, NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { NETLINK_ROUTE, NLM_F } from "../message/header.ts";
import { errorFromAck } from "../message/kernel-ack.ts";
import type { MessageReader } from "../message/message-reader.ts";
import { MessageWriter } from "../message/message-writer.ts";
import { NetlinkSocket } from "../socket/netlink-socket.ts";
import { decodeFilter } from "../tc/filter-codec.ts";
import { decodeQdisc, writeTcBody } from "../tc/qdisc-codec.ts";
import { type Filter, INGRESS_HANDLE, type Qdisc } from "../tc/qdisc.ts";
import { decodeAddress, writeAddressFilter } from "./address-codec.ts";
import type { InterfaceAddress } from "./address.ts";
import { AF_BRIDGE, AF_UNSPEC, RTM } from "./constants.ts";
import { decodeLink, writeLinkBody, writeLinkSelector } from "./link-codec.ts";
import type { Link, VethPeer } from "./link.ts";
import { decodeNeighbor, writeNeighborFilter } from "./neighbor-codec.ts";
import type { Neighbor } from "./neighbor.ts";
import { describeRouteOperation, writeOperation } from "./operation-codec.ts";
import type { RouteOperation } from "./operation.ts";
import { decodeRoute, RT_TABLE_MAIN, writeRouteFilter, writeRouteQuery } from "./route-codec.ts";
import type { OperationFailure, RouteConnection } from "./route-connection.ts";
import type { Route, RouteQuery } from "./route.ts";
import { decodeRule, writeRuleFilter } from "./rule-codec.ts";
import type { RoutingRule } from "./rule.ts";
import { kernelFamily } from "./text-codec.ts";

/**
 * Number of rtnetlink operations per write. The cost per operation is the same for batch sizes from 40 to 400. Larger
 * batches block the thread for longer, and each failed operation uses about 1 KiB of the receive buffer.
 */
const OPERATIONS_PER_WRITE = 200;
/** A pod with NET_ADMIN can give itself any number of addresses, so only the first ones are read. */
const MAX_PEER_ADDRESSES = 256;
/** The errors of a lookup without a route, with an unreachable, prohibit or blackhole route, or with a refused source. */
const UNROUTABLE = ["ENETUNREACH", "EHOSTUNREACH", "EACCES", "EINVAL", "EXDEV", "ENODEV"];
/** The errors of a dump of a table that never had a route, and of a deleted interface. */
const NO_ROUTES = ["ENOENT", "ENODEV"];

type RouteFilter = NonNullable<Parameters<RouteConnection["routes"]>[0]>;
/** The arguments of {@link NetlinkSocket.dump}. */
type Dump<T> = readonly [
  op: string,
  type: number,
  build: (writer: MessageWriter) => void,
  decode: (message: MessageReader) => T | undefined,
];

/** The number of interrupted passes whose union stands in for a consistent dump. */
const MERGED_PASSES = 3;

/** Opens an rtnetlink connection in the current network namespace. The caller closes it. Throws NETLINK_SYSCALL. */
export function openRouteConnection(): RouteConnection {
  const socket = NetlinkSocket.open(NETLINK_ROUTE);
  const batch = new MessageWriter(16 * 1024);

  /**
   * Dumps objects that come and go with pods, where no pass may ever be free of interruptions. An interrupted pass can
   * skip an object only if another is deleted just ahead of a datagram boundary, so several passes fill each other's gaps.
   */
  function dumpMerged<T>(dump: Dump<T>, keyOf: (item: T) => number | string, limit?: number): T[] {
    const merged = new Map<number | string, T>();
    for (let pass = 0; pass < MERGED_PASSES; pass++) {
      const { items, isInterrupted } = socket.dumpOnce(...dump, limit);
      if (!isInterrupted) return items;
      for (const item of items) merged.set(keyOf(item), item);
    }
    return [...merged.values()].slice(0, limit);
  }

  function links(): Link[] {
    return dumpMerged(["List links", RTM.GETLINK, (writer) => writeLinkBody(writer), decodeLink], ({ index }) => index);
  }

  function getLink(indexOrName: number | string, namespaceId?: number): Link | undefined {
    const select = (writer: MessageWriter): void => writeLinkSelector(writer, indexOrName, namespaceId);
    return socket.get("Get link", RTM.GETLINK, select, decodeLink, ["ENODEV"]);
  }

  function vethPeer({ parent, parentNamespaceId }: Link): VethPeer | undefined {
    if (parent === undefined || parentNamespaceId === undefined) return undefined;
    try {
      const mac = getLink(parent, parentNamespaceId)?.mac;
      if (mac === undefined) return undefined;
      const dump: Dump<InterfaceAddress> = [
        "List addresses of veth peer",
        RTM.GETADDR,
        (writer) => writeAddressFilter(writer, AF_UNSPEC, parent, parentNamespaceId),
        (message) => (message.type === RTM.NEWADDR ? decodeAddress(message) : undefined),
      ];
      const found = dumpMerged(dump, addressKey, MAX_PEER_ADDRESSES);
      return { mac, addresses: found.map(({ address }) => address.slice(0, address.indexOf("/"))) };
    } catch (error) {
      // The kernel returns EINVAL for the ID of a deleted network namespace.
      if (hasErrno(error, "EINVAL", "ENODEV")) return undefined;
      throw error;
    }
  }

  function addresses(filter: { readonly device?: number; readonly family?: 4 | 6 } = {}): InterfaceAddress[] {
    const family = filter.family === undefined ? AF_UNSPEC : kernelFamily(filter.family);
    const dump: Dump<InterfaceAddress> = [
      "List addresses",
      RTM.GETADDR,
      (writer) => writeAddressFilter(writer, family, filter.device ?? 0),
      (message) => {
        if (message.type !== RTM.NEWADDR) return undefined;
        const address = decodeAddress(message);
        return filter.device === undefined || address?.device === filter.device ? address : undefined;
      },
    ];
    return dumpMerged(dump, addressKey);
  }

  function routes(filter: RouteFilter = {}): Route[] {
    if (filter.family === undefined) return [...routes({ ...filter, family: 4 }), ...routes({ ...filter, family: 6 })];
    try {
      return socket.dump(...routeDump(filter.family, filter));
    } catch (error) {
      if (hasErrno(error, ...NO_ROUTES)) return [];
      throw error;
    }
  }

  function* inParts<T>(dump: Dump<T>): Generator<T[]> {
    using own = closing(NetlinkSocket.open(NETLINK_ROUTE));
    yield* own.dumpInParts(...dump);
  }

  function* routesInParts(family: 4 | 6, table: number | "all" = RT_TABLE_MAIN): Generator<Route[]> {
    try {
      yield* inParts(routeDump(family, { table }));
    } catch (error) {
      if (!hasErrno(error, ...NO_ROUTES)) throw error;
    }
  }

  function lookupRoute(query: RouteQuery): Route | undefined {
    return socket.get(
      "Look up route",
      RTM.GETROUTE,
      (writer) => writeRouteQuery(writer, query),
      decodeRoute,
      UNROUTABLE,
    );
  }

  function rules(family: 4 | 6): RoutingRule[] {
    return socket.dump(
      "List rules",
      RTM.GETRULE,
      (writer) => writeRuleFilter(writer, kernelFamily(family)),
      (message) => (message.type === RTM.NEWRULE ? decodeRule(message) : undefined),
    );
  }

  function qdiscs(): Qdisc[] {
    return socket.dump(
      "List queueing disciplines",
      RTM.GETQDISC,
      (writer) => writeTcBody(writer, 0, 0, 0),
      (message) => (message.type === RTM.NEWQDISC ? decodeQdisc(message) : undefined),
    );
  }

  function ingressFilters(device: number): Filter[] {
    try {
      return socket.dump(
        "List filters",
        RTM.GETTFILTER,
        (writer) => writeTcBody(writer, device, 0, INGRESS_HANDLE),
        (message) => (message.type === RTM.NEWTFILTER ? decodeFilter(message) : undefined),
      );
    } catch (error) {
      if (hasErrno(error, "ENODEV", "EINVAL", "ENOENT")) return [];
      throw error;
    }
  }

  function apply(operations: readonly RouteOperation[]): OperationFailure[] {
    const failures: OperationFailure[] = [];
    for (let start = 0; start < operations.length; start += OPERATIONS_PER_WRITE)
      applySlice(operations, start, failures);
    return failures.sort((a, b) => a.index - b.index);
  }

  function applySlice(operations: readonly RouteOperation[], start: number, failures: OperationFailure[]): void {
    const end = Math.min(operations.length, start + OPERATIONS_PER_WRITE);
    batch.reset();
    const indexBySeq = new Map<number, number>();
    let lastStart = -1;
    let lastSeq = 0;
    for (let index = start; index < end; index++) {
      const operation = must(operations[index], "an operation");
      const messageStart = batch.length;
      const seq = socket.nextSeq();
      try {
        writeOperation(batch, seq, operation);
      } catch (error) {
        // An encoding error fails only this operation. Discard its partial message and continue.
        if (!(error instanceof NetlinkError)) throw error;
        batch.truncate(messageStart);
        failures.push({ index, operation, error });
        continue;
      }
      lastStart = messageStart;
      lastSeq = seq;
      indexBySeq.set(seq, index);
    }
    if (lastStart < 0) return;
    // Request an acknowledgment only for the last message. The kernel reports earlier errors regardless, in order.
    batch.addFlags(lastStart, NLM_F.ACK);
    const { rejections, lost } = socket.exchange("Write routes", batch.bytes, lastSeq, (seq) => indexBySeq.has(seq));
    if (lost)
      throw new NetlinkError("Failed to write routes: the receive buffer overflowed, so the result is unknown", {
        code: NETLINK_ERROR_CODES.overrun,
        op: "Write routes",
      });
    for (const ack of rejections) {
      const index = must(indexBySeq.get(ack.seq), "the index of a refused operation");
      const operation = must(operations[index], "a refused operation");
      failures.push({ index, operation, error: errorFromAck(describeRouteOperation(operation), ack) });
    }
  }

  function write(operation: RouteOperation): void {
    const failure = apply([operation])[0];
    if (failure !== undefined) throw failure.error;
  }

  return {
    links,
    link: (indexOrName) => getLink(indexOrName),
    vethPeer,
    addresses,
    routes,
    routesInParts,
    lookupRoute,
    neighbors: (filter) => socket.dump(...neighborDump(filter)),
    neighborsInParts: (filter) => inParts(neighborDump(filter)),
    rules,
    qdiscs,
    ingressFilters,
    apply,
    write,
    close: () => socket.close(),
  };
}

function routeDump(ipFamily: 4 | 6, filter: RouteFilter): Dump<Route> {
  const family = kernelFamily(ipFamily);
  const table = filter.table === "all" ? 0 : (filter.table ?? RT_TABLE_MAIN);
  const { device, protocol } = filter;
  // Filter the routes again in user space, because not every kernel applies dump filters.
  const matchesFilter = (route: Route): boolean =>
    (table === 0 || route.table === table) &&
    (device === undefined || route.device === device || route.hops?.some((hop) => hop.device === device) === true) &&
    (protocol === undefined || route.protocol === protocol);
  return [
    "List routes",
    RTM.GETROUTE,
    (writer) => writeRouteFilter(writer, { family, table, device: device ?? 0, protocol: protocol ?? 0 }),
    (message) => {
      if (message.type !== RTM.NEWROUTE || message.u8(0) !== family) return undefined;
      const route = decodeRoute(message);
      return route !== undefined && matchesFilter(route) ? route : undefined;
    },
  ];
}

function neighborDump(filter: Parameters<RouteConnection["neighbors"]>[0] = {}): Dump<Neighbor> {
  const forwarding = filter.forwarding === true;
  const family = forwarding ? AF_BRIDGE : filter.family === undefined ? AF_UNSPEC : kernelFamily(filter.family);
  return [
    forwarding ? "List forwarding entries" : "List neighbors",
    RTM.GETNEIGH,
    (writer) => writeNeighborFilter(writer, family, filter.device ?? 0),
    (message) => {
      if (message.type !== RTM.NEWNEIGH) return undefined;
      const neighbor = decodeNeighbor(message);
      if (neighbor === undefined || (neighbor.forwarding === true) !== forwarding) return undefined;
      return filter.device === undefined || neighbor.device === filter.device ? neighbor : undefined;
    },
  ];
}

function addressKey({ address, device }: InterfaceAddress): string {
  return `${device} ${address}`;
}
