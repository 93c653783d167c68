import { must } from "@bulrush/base";
import { type Address, canonicalAddress, formatAddress, parseAddress } from "@bulrush/ip";
import type { PodResource } from "@bulrush/model";
import type { AddressMemberships } from "../classes/address-memberships.ts";
import { classifyEndpoints, type AnalyzedEndpoint } from "../classes/endpoint-classes.ts";
import type { ExternalClass } from "../classes/external-addresses.ts";
import { hostChains, type EndpointPolicies } from "../classes/policy-chain.ts";
import { dropSettingsKey, type Explainer, podOwner } from "@bulrush/verdict";

/** A workload endpoint, a host endpoint, or a pod that uses the host network. */
export interface ConnectivityMember extends Omit<AnalyzedEndpoint, "chain"> {
  /** Absent for a pod that uses the host network. */
  readonly chain?: EndpointPolicies;
  /** The pod and its workload, each as `namespace/name`. Absent for a host endpoint. */
  readonly pod?: { readonly name: string; readonly owner: string };
  /** The node whose addresses a host endpoint or a pod in the host network sends from. */
  readonly node?: string | undefined;
}

/** Returns the addresses from which a member may send: its own, and the other addresses of its `node`. */
export function sourceAddresses({ state }: Explainer, { addresses, node }: ConnectivityMember): readonly Address[] {
  const others = node === undefined ? [] : (state.hostMetadata.get(node)?.other_addrs ?? []);
  return [...addresses, ...others.flatMap((text) => parseAddress(text) ?? [])];
}

/** Returns the addresses of all Nodes in canonical form. */
export function addressesOfAllNodes({ state }: Explainer): ReadonlySet<string> {
  const nets = state.hostMetadata
    .values()
    .flatMap((node) => [node.ipv4_addr, node.ipv6_addr, ...(node.other_addrs ?? [])]);
  return new Set([...nets].flatMap((net) => canonicalAddress(net.split("/")[0] ?? "") ?? []));
}

/** Returns the classes of endpoints, followed by the classes of `hostNetworkPods`. */
export function classifyMembers(
  explainer: Explainer,
  memberships: AddressMemberships,
  external: readonly ExternalClass[],
  hostNetworkPods: readonly PodResource[],
): readonly (readonly ConnectivityMember[])[] {
  const nodeKeyOf = ({ hosts, resolved }: AnalyzedEndpoint): unknown => {
    const node = resolved.workload?.id.hostname ?? "";
    return hosts.length > 0 ? node : dropSettingsKey(explainer.settingsOf(node));
  };
  const classes = classifyEndpoints([explainer], memberships, nodeKeyOf).map((members) =>
    members.map(([only]): ConnectivityMember => {
      const endpoint = must(only, "endpoint");
      const id = endpoint.resolved.workload?.id;
      return id === undefined
        ? { ...endpoint, node: endpoint.resolved.host?.name }
        : { ...endpoint, pod: { name: id.workload, owner: explainer.ownerOf(id) } };
    }),
  );
  const pods = hostNetworkPods.map(({ metadata, spec, status }): ConnectivityMember => {
    const name = `${metadata.namespace ?? "default"}/${metadata.name}`;
    const node = spec?.nodeName ?? "";
    const hosts = hostChains(explainer.state, node, true);
    const known = (status?.podIPs?.map(({ ip }) => ip) ?? [status?.podIP]).flatMap(
      (ip) => parseAddress(ip ?? "") ?? [],
    );
    // The first class is that of the IPv4 addresses that no rule lists.
    const addresses = known.length > 0 ? known : [must(external[0], "external class").address];
    const host = hosts.length === 0 ? undefined : { name: node };
    return {
      id: name,
      node: host?.name ?? explainer.nodeOf(node)?.metadata.name,
      end: host === undefined ? { address: formatAddress(must(addresses[0], "address")) } : { host: node },
      resolved: { workload: undefined, host, address: undefined },
      addresses,
      hosts,
      pod: { name, owner: podOwner(name, metadata.generateName, new Map(Object.entries(metadata.labels ?? {}))) },
    };
  });
  const nodes = addressesOfAllNodes(explainer);
  const keyOf = (member: ConnectivityMember): string =>
    JSON.stringify([
      sourceAddresses(explainer, member).map((address) => [
        memberships.keyOf(address),
        nodes.has(formatAddress(address)),
      ]),
      member.resolved.host,
      member.node && dropSettingsKey(explainer.settingsOf(member.node)),
    ]);
  return [...classes, ...Map.groupBy(pods, keyOf).values()];
}
