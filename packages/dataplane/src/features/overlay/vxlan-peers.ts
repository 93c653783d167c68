import { getOrInsert } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { Neighbor, RouteOperation } from "@bulrush/netlink";
import { type Scan, visitInSteps } from "../../core/background-scan.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { PERMANENT } from "../routes/static-neighbors.ts";

/** A node's VXLAN tunnel endpoint. */
export interface VxlanPeer {
  /** The node's VXLAN tunnel address. */
  readonly address: string;
  readonly mac: string;
  /** The node's underlay IP address. */
  readonly host: string;
}

/**
 * Plans the operations that sync the VXLAN device's neighbor entries (tunnel address to MAC) and FDB entries (MAC to
 * node address) with `peers`. Entries that are not permanent or have no MAC are ignored. Address ownership makes the peers'
 * MACs distinct.
 */
export function planPeers(
  device: number,
  peers: Iterable<VxlanPeer>,
  neighbors: readonly Neighbor[],
  forwarding: readonly Neighbor[],
): RouteOperation[] {
  const { hosts, macs } = desiredEntries(peers);
  return [
    ...diffEntries(device, macs, neighbors, { key: "address", value: "mac" }),
    ...diffEntries(device, hosts, forwarding, { key: "mac", value: "address" }),
  ];
}

/** Returns false unless {@link planPeers} would plan nothing. */
export function* verifyPeers(access: RouteAccess, family: Family, device: number, peers: Iterable<VxlanPeer>): Scan {
  const { hosts, macs } = desiredEntries(peers);
  let isUnexpected = false;
  for (const [unseen, filter, key, value] of [
    [macs, { family, device }, "address", "mac"],
    [hosts, { device, forwarding: true }, "mac", "address"],
  ] as const)
    yield* visitInSteps(access.neighborsInParts(filter), (entry) => {
      const name = entry[key];
      if (name === undefined || !isManaged(entry, device)) return;
      isUnexpected ||= unseen.get(name) !== entry[value] || !unseen.delete(name);
    });
  return !isUnexpected && macs.size === 0 && hosts.size === 0;
}

function desiredEntries(peers: Iterable<VxlanPeer>): { macs: Map<string, string>; hosts: Map<string, string> } {
  const macs = new Map<string, string>();
  const hosts = new Map<string, string>();
  for (const { address, host, mac } of peers) {
    macs.set(address, mac);
    hosts.set(mac, host);
  }
  return { macs, hosts };
}

function isManaged(entry: Neighbor, device: number): boolean {
  return entry.device === device && entry.mac !== undefined && ((entry.state ?? 0) & PERMANENT) !== 0;
}

function diffEntries(
  device: number,
  desired: ReadonlyMap<string, string>,
  actual: readonly Neighbor[],
  { key, value }: { readonly key: "address" | "mac"; readonly value: "address" | "mac" },
): RouteOperation[] {
  const operations: RouteOperation[] = [];
  const present = new Map<string, Neighbor[]>();
  for (const entry of actual) {
    const name = entry[key];
    if (name === undefined || !isManaged(entry, device)) continue;
    if (!desired.has(name)) operations.push({ kind: "delete-neighbor", neighbor: entry });
    else getOrInsert(present, name, () => []).push(entry);
  }
  for (const [name, target] of desired) {
    const entries = present.get(name) ?? [];
    const others = entries.filter((entry) => entry[value] !== target);
    // A MAC can have several FDB destinations. A replace overwrites only one, so delete the rest explicitly.
    const exists = others.length < entries.length;
    for (const neighbor of exists ? others : others.slice(1)) operations.push({ kind: "delete-neighbor", neighbor });
    if (exists) continue;
    const entry = key === "mac" ? { forwarding: true, address: target, mac: name } : { address: name, mac: target };
    operations.push({ kind: "replace-neighbor", neighbor: { device, state: PERMANENT, ...entry } });
  }
  return operations;
}
