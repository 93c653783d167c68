import { formatAddress } from "@bulrush/ip";
import { hasErrno } from "../errors.ts";
import { NETLINK_NETFILTER, NLA_F_NESTED } from "../message/header.ts";
import type { MessageReader } from "../message/message-reader.ts";
import { NFGEN_BYTES, writeNfgen } from "../message/nfgen.ts";
import { AF_UNSPEC } from "../route/constants.ts";
import { kernelFamily, mustAddress } from "../route/text-codec.ts";
import { type ConnectionOptions, NetlinkSocket } from "../socket/netlink-socket.ts";
import { CTA, decodeFlow, flowMatches, type ParsedFilter, parseFilter, writeFilter } from "./flow-codec.ts";
import type { ConntrackConnection, Flow, FlowFilter } from "./flow.ts";

/** ctnetlink message types: the high byte is the nfnetlink subsystem (1) and the low byte is the command. */
const CT_GET = (1 << 8) | 1;
const CT_DELETE = (1 << 8) | 2;

/**
 * Maximum number of addresses for which to use filtered conntrack deletes. Each delete scans the kernel's table, so for
 * more addresses it is cheaper to dump the table.
 */
const MAX_FILTERED_DELETE_ADDRESSES = 4;

interface ConntrackOptions extends ConnectionOptions {
  /** "auto" (the default) tries the kernel's filtered delete (Linux 6.9). "listed" always deletes flow by flow. */
  readonly deletion?: "auto" | "listed";
}

/** Opens a conntrack connection in the current network namespace. The caller closes it. Throws NETLINK_SYSCALL. */
export function openConntrack(options: ConntrackOptions = {}): ConntrackConnection {
  return createConntrack(NetlinkSocket.open(NETLINK_NETFILTER, options), options.deletion);
}

/** Creates a conntrack connection that takes ownership of `socket`. */
export function createConntrack(
  socket: Pick<NetlinkSocket, "dump" | "request" | "close">,
  deletion: ConntrackOptions["deletion"] = "auto",
): ConntrackConnection {
  let filteredDelete = deletion !== "listed";

  function dump<T>(
    family: number,
    filter: ParsedFilter | undefined,
    decode: (message: MessageReader) => T | undefined,
  ): T[] {
    return socket.dump(
      "List flows",
      CT_GET,
      (writer) => {
        writeNfgen(writer, family);
        if (filter !== undefined && kernelCanFilter(filter)) writeFilter(writer, filter);
      },
      decode,
    );
  }

  function flows(filter?: FlowFilter): Flow[] {
    const parsed = filter === undefined ? undefined : parseFilter(filter);
    return dump(parsed === undefined ? AF_UNSPEC : kernelFamily(parsed.family), parsed, (message) => {
      const flow = decodeFlow(message);
      return flow === undefined || (parsed !== undefined && !flowMatches(flow, parsed)) ? undefined : flow;
    });
  }

  function forEachFlow(visit: (flow: Flow) => void): void {
    dump(AF_UNSPEC, undefined, (message) => {
      const flow = decodeFlow(message);
      if (flow !== undefined) visit(flow);
    });
  }

  function deleteFlows(filter: FlowFilter): void {
    const parsed = parseFilter(filter);
    if (filteredDelete && kernelCanFilter(parsed)) {
      try {
        socket.request("Delete flows", CT_DELETE, 0, (writer) => {
          writeNfgen(writer, kernelFamily(parsed.family));
          writeFilter(writer, parsed);
        });
        return;
      } catch (error) {
        // Older kernels cannot delete conntrack entries by filter. They read the filter as the incomplete tuple of a
        // single flow, and fail without deleting anything.
        if (!hasErrno(error, "EINVAL", "EOPNOTSUPP", "ENOENT")) throw error;
        filteredDelete = false;
      }
    }
    dumpAndDelete(parsed.family, parsed, (flow) => flowMatches(flow, parsed));
  }

  /** Dumps the flows of one IP family, deletes each match and returns the count. `filter` can narrow the dump. */
  function dumpAndDelete(
    family: 4 | 6,
    filter: ParsedFilter | undefined,
    matches: (flow: Flow) => boolean,
    beforeDelete?: () => void,
  ): number {
    let deleted = 0;
    let failure: unknown;
    const matched = dump(kernelFamily(family), filter, (message) => decodeIdentity(message, matches));
    beforeDelete?.();
    for (const flow of matched) {
      try {
        socket.request("Delete flow", CT_DELETE, 0, (writer) => {
          writeNfgen(writer, kernelFamily(family));
          writer.attrBytes(CTA.TUPLE_ORIG | NLA_F_NESTED, flow.tuple);
          if (flow.zone !== undefined) writer.attrBytes(CTA.ZONE, flow.zone);
        });
        deleted++;
      } catch (error) {
        // ENOENT means that the flow already expired. Other errors, such as EBUSY for an offloaded flow, must not
        // prevent the remaining deletions.
        if (!hasErrno(error, "ENOENT")) failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    return deleted;
  }

  function deleteFlowsWhere(matches: (flow: Flow) => boolean, beforeDelete?: () => void): number {
    let deleted = 0;
    const steps = ([4, 6] as const).map((family) => () => {
      deleted += dumpAndDelete(family, undefined, matches, beforeDelete);
    });
    runAll(steps);
    return deleted;
  }

  function deleteFlowsOf(addresses: readonly string[]): void {
    const byFamily = { 4: new Set<string>(), 6: new Set<string>() };
    for (const text of addresses) {
      const address = mustAddress(text);
      byFamily[address.family].add(formatAddress(address));
    }
    const steps: (() => void)[] = [];
    for (const family of [4, 6] as const) {
      const targets = byFamily[family];
      if (family === 4 && filteredDelete && targets.size <= MAX_FILTERED_DELETE_ADDRESSES)
        for (const address of targets) {
          steps.push(() => deleteFlows({ originalSource: address }));
          steps.push(() => deleteFlows({ replySource: address }));
        }
      else if (targets.size > 0) {
        const matches = ({ original, reply }: Flow): boolean =>
          targets.has(original.source) || targets.has(reply.source);
        steps.push(() => void dumpAndDelete(family, undefined, matches));
      }
    }
    runAll(steps);
  }

  return { flows, forEachFlow, deleteFlows, deleteFlowsOf, deleteFlowsWhere, close: () => socket.close() };
}

/** Runs every step even if some fail, then throws the first error. */
function runAll(steps: readonly (() => void)[]): void {
  let failure: unknown;
  for (const step of steps)
    try {
      step();
    } catch (error) {
      failure ??= error;
    }
  if (failure !== undefined) throw failure;
}

/**
 * Returns false for IPv6, whose flows must be filtered in user space. The kernel's ctnetlink_filter_match_tuple()
 * inverts the IPv6 address comparison, so it would list or delete exactly the flows that do not match.
 */
function kernelCanFilter(filter: ParsedFilter): boolean {
  return filter.family === 4;
}

/** Returns the encoded original tuple and zone that identify a flow, or `undefined` if the flow does not match. */
function decodeIdentity(
  message: MessageReader,
  matches: (flow: Flow) => boolean,
): { tuple: Uint8Array; zone: Uint8Array | undefined } | undefined {
  const flow = decodeFlow(message);
  if (flow === undefined || !matches(flow)) return undefined;
  let tuple: Uint8Array | undefined;
  let zone: Uint8Array | undefined;
  const attributes = message.attributes(NFGEN_BYTES);
  while (attributes.next()) {
    if (attributes.type === CTA.TUPLE_ORIG) tuple = attributes.bytes().slice();
    else if (attributes.type === CTA.ZONE) zone = attributes.bytes().slice();
  }
  return tuple === undefined ? undefined : { tuple, zone };
}
