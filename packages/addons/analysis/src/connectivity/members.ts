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
  const addresses = new Set<string>();
  for (const node of state.hostMetadata.values()) {
    for (const net of [node.ipv4_addr, node.ipv6_addr, ...(node.other_addrs ?? [])]) {
      const [text = ""] = net.split("/");
      const address = canonicalAddress(text);
      if (address !== undefined) addresses.add(address);
    }
  }
  return addresses;
}

/** Returns the classes of endpoints, followed by the classes of `hostNetworkPods`. */
export function classifyMembers(
  explainer: Explainer,
  memberships: AddressMemberships,
  external: readonly ExternalClass[],
  hostNetworkPods: readonly PodResource[],
): readonly (readonly ConnectivityMember[])[] {
  const endpointClasses = classifyEndpoints([explainer], memberships, (endpoint) => nodeKeyOf(explainer, endpoint));
  // Each member has one version for each state, and there is only one state.
  const memberClasses = endpointClasses.map((members) =>
    members.map(([endpoint]) => endpointMember(explainer, must(endpoint, "endpoint"))),
  );
  const pods = hostNetworkPods.map((pod) => hostNetworkMember(explainer, external, pod));
  return [...memberClasses, ...classifyHostNetworkPods(explainer, memberships, pods)];
}

/** Returns what an endpoint's node contributes to its verdicts. A node with host endpoints is like no other. */
function nodeKeyOf(explainer: Explainer, { hosts, resolved }: AnalyzedEndpoint): unknown {
  const node = resolved.workload?.id.hostname ?? "";
  return hosts.length > 0 ? node : dropSettingsKey(explainer.settingsOf(node));
}

function endpointMember(explainer: Explainer, endpoint: AnalyzedEndpoint): ConnectivityMember {
  const { workload, host } = endpoint.resolved;
  if (workload === undefined) return { ...endpoint, node: host?.name };
  return { ...endpoint, pod: { name: workload.id.workload, owner: explainer.ownerOf(workload.id) } };
}

/** A pod in the host network is its node's host endpoint if the node has one, and otherwise only an address. */
function hostNetworkMember(
  explainer: Explainer,
  external: readonly ExternalClass[],
  pod: PodResource,
): ConnectivityMember {
  const { metadata, spec } = pod;
  const name = `${metadata.namespace ?? "default"}/${metadata.name}`;
  const labels = new Map(Object.entries(metadata.labels ?? {}));
  const node = spec?.nodeName ?? "";
  const hosts = hostChains(explainer.state, node, true);
  const host = hosts.length === 0 ? undefined : { name: node };
  const addresses = addressesOfPod(pod, external);
  return {
    id: name,
    node: host?.name ?? explainer.nodeOf(node)?.metadata.name,
    end: host === undefined ? { address: formatAddress(must(addresses[0], "address")) } : { host: node },
    resolved: { workload: undefined, host, address: undefined },
    addresses,
    hosts,
    pod: { name, owner: podOwner(name, metadata.generateName, labels) },
  };
}

/** A pod that has no address yet gets one of the first class: the IPv4 addresses that no rule lists. */
function addressesOfPod({ status }: PodResource, external: readonly ExternalClass[]): Address[] {
  const texts = status?.podIPs?.map(({ ip }) => ip) ?? [status?.podIP];
  const known = texts.flatMap((text) => parseAddress(text ?? "") ?? []);
  return known.length > 0 ? known : [must(external[0], "external class").address];
}

/** Groups the pods that no rule can tell apart: by what their addresses match, their host endpoint and their node's settings. */
function classifyHostNetworkPods(
  explainer: Explainer,
  memberships: AddressMemberships,
  pods: readonly ConnectivityMember[],
): ConnectivityMember[][] {
  const nodeAddresses = addressesOfAllNodes(explainer);
  const classes = Map.groupBy(pods, (member) => {
    const addressKeys = sourceAddresses(explainer, member).map((address) => {
      const isNode = nodeAddresses.has(formatAddress(address));
      return [memberships.keyOf(address), isNode];
    });
    const settingsKey = member.node && dropSettingsKey(explainer.settingsOf(member.node));
    return JSON.stringify([addressKeys, member.resolved.host, settingsKey]);
  });
  return [...classes.values()];
}
