/** The sets of the recheck, and the keys by which rules find a connection in them. */
import type { Family } from "@bulrush/ip";
import type { KeyField, Operand, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../../../kernel/nftables/desired-table.ts";
import { packetFields } from "../packet-fields.ts";
import { addressKey, concat, ct, match, meta } from "../statements.ts";

/** The sets that rules write, with the lifetime of an element. */
export const STATE = {
  /**
   * The connections that policy has allowed, by {@link pathKey}. The agent empties it after a change that can deny one.
   * The lifetime bounds the effect of any other change, such as that of a domain name.
   */
  allowed: { name: "conn-allowed", timeoutMs: 10_000 },
  /** Like `allowed`, for the verdicts of replies. They may be lenient, so they do not count for the client's packets. */
  allowedReplies: { name: "conn-allowed-replies", timeoutMs: 10_000 },
  /** The connections whose last packet was denied. TCP retransmits at least every two minutes. */
  denied: { name: "conn-denied", timeoutMs: 180_000 },
  /** A connection that policy allows again within 30 s survives. The rest is for that policy to reach the node. */
  held: { name: "conn-held", timeoutMs: 35_000 },
  /** The TCP connections that were reset at one end. Linux sends the first keepalive probe after two hours. */
  ended: { name: "conn-ended", timeoutMs: 3 * 3_600_000 },
  /** The directions of denied TCP connections whose receiver may wait for data that will never come, by {@link headerKey}. */
  awaited: { name: "conn-awaited", timeoutMs: 180_000 },
  /** The connections that either end may have opened. The agent lists those of TCP in `LISTS.pickedUp` in time. */
  reversible: { name: "conn-reversible", timeoutMs: 300_000 },
  /** Has an element while the agent runs and is in sync. Otherwise, a policy that allows a held connection cannot arrive. */
  lease: { name: "conn-lease", timeoutMs: 12_000 },
} as const;

/** The sets that the agent writes. */
export const LISTS = {
  /** The TCP connections whose handshake conntrack has not seen, by {@link flowKey}. */
  pickedUp: "conn-picked-up",
  /** `address . port` of the servers from which the agent gets its updates. */
  controlServers: "conn-control-servers",
  /** `interface . address` of the pods that are not on a bridge. */
  routedPods: "conn-routed-pods",
  /** `address . address` for the addresses of each bridged pod. */
  hairpins: "conn-hairpins",
  /** `hash of the IP set . address . protocol . port` of the current and former backends of Services. */
  backendPorts: "conn-backend-ports",
  /** Like `backendPorts`, without the protocol and port. */
  backends: "conn-backends",
  /** `list ID . pod . address` of the addresses that pods have resolved. See leniency.ts. */
  names: "conn-names",
} as const;

/**
 * The capacity of each set that rules write, which is the kernel's default for conntrack entries. Nothing is preallocated,
 * because the kernel's hint for the initial size has 16 bits. No allowed packet needs free room: a connection that does not
 * fit is judged at every packet, or is dropped without a reset.
 */
const MAX_TRACKED = 2 ** 18;

/** Defines the sets. Each is programmed only while a rule refers to it. */
export function defineRecheckSets(table: DesiredTable, family: Family): void {
  const address = addressKey(family);
  const flow: KeyField[] = ["inet_proto", address, "inet_service", address, "inet_service"];
  const path: KeyField[] = ["iface_index", "iface_index", "ct_id"];
  const stateKeys: Record<keyof typeof STATE, KeyField[]> = {
    allowed: path,
    allowedReplies: path,
    denied: flow,
    held: flow,
    ended: flow,
    awaited: flow.slice(1),
    reversible: flow,
    lease: ["mark"],
  };
  for (const [set, key] of Object.entries(stateKeys))
    table.set(STATE[set as keyof typeof STATE].name, key, false, { timeout: true, size: MAX_TRACKED });
  table.set(LISTS.pickedUp, flow, false);
  table.set(LISTS.controlServers, [address, "inet_service"], false);
  table.set(LISTS.routedPods, ["ifname", address], false);
  table.set(LISTS.hairpins, [address, address], false);
  table.set(LISTS.backendPorts, ["mark", "mark", address, "inet_proto", "inet_service"], false);
  table.set(LISTS.backends, ["mark", "mark", address], false);
  table.set(LISTS.names, ["mark", "mark", address, address], false);
}

type StateSet = (typeof STATE)[keyof typeof STATE];

/** Adds or renews an element. If the set is full, the rule ends. */
export function remember({ name, timeoutMs }: StateSet, key: Operand): Statement {
  return { kind: "update-set", set: name, key, timeoutMs };
}

export function forget({ name }: StateSet, key: Operand): Statement {
  return { kind: "update-set", set: name, key, timeoutMs: 0 };
}

const PATH_KEYS = {
  original: concat(meta("iif"), meta("oif"), ct("id")),
  reply: concat(meta("oif"), meta("iif"), ct("id")),
} as const;

/**
 * Returns `client's interface . server's interface . ct id` for a packet in the given direction. A connection that takes
 * another route is therefore judged again. The ID is a hash, so this key only ever spares a packet the judgment.
 */
export function pathKey(direction: "original" | "reply"): Operand {
  return PATH_KEYS[direction];
}

/**
 * Returns `protocol . client . port . server . port`, which no other connection has. The rule must first match one
 * protocol, or {@link HAS_FLOW_KEY}.
 */
export function flowKey(family: Family, view: "conn" | "mirror" = "conn"): Operand {
  const { address, port } = packetFields(view, family);
  return concat(meta("l4proto"), address.src, port.src, address.dst, port.dst);
}

/** Matches the protocols for which nft can list a {@link flowKey}. */
export const HAS_FLOW_KEY: Statement = match(meta("l4proto"), "==", {
  kind: "anonymous",
  elements: ["icmp", "tcp", "udp", "icmpv6", "sctp"],
});

/** Returns `address . port . address . port` of the packet's own direction, or of the opposite one. */
export function headerKey(family: Family, direction: "own" | "opposite"): Operand {
  const { address, port } = packetFields("headers", family);
  const [from, to] = direction === "own" ? (["src", "dst"] as const) : (["dst", "src"] as const);
  return concat(address[from], port[from], address[to], port[to]);
}

/** The key of the lease's only element. */
export const LEASE_KEY: Operand = { kind: "constant", value: 0 };
