/** Reduces the cluster's objects to what names flows: who has which address or name. */
import { claimsOf, hostNets, workloadNets } from "@bulrush/calc";
import {
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  type HostEndpoint,
  isMirrorPod,
  NAMESPACE_PROFILE_PREFIX,
  type ProfileResource,
  SERVICE_USES,
  serviceAddresses,
  type ServiceResource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { FlowPeer } from "@bulrush/proto/flows";
import { namespaceLabelsOf, workloadPeer } from "@bulrush/verdict/peer";

/** The object that holds an address or a name. */
export interface Holder {
  readonly kind: "pod" | "node" | "service" | "namespace";
  /** `NAMESPACE/NAME` for a pod or Service. */
  readonly name: string;
  readonly uidHash?: number | undefined;
  readonly isMirror?: boolean;
  readonly isTerminating?: boolean;
  /** Set for an address in a finished pod's last status, which address ownership has not checked. */
  readonly isUnchecked?: boolean;
  /** A Service's ports at this address, as "tcp 80", and its precedence there, lowest first. */
  readonly ports?: readonly string[];
  readonly rank?: number;
  /** A namespace's labels. */
  readonly labels?: FlowPeer["namespaceLabels"];
}

export interface Claim {
  /** Distinguishes the object from an earlier one with the same name, and this claim from its others. */
  readonly id: string;
  /** An address, `pod NAMESPACE/NAME`, `host NAME`, `namespace NAME`, or `service ADDRESS` with ":PORT" for a node port. */
  readonly claim: string;
  readonly node: string;
  readonly holder: Holder;
  readonly createdMs: number | undefined;
  /** Set if the claim counts as running time of this namespace, or with "" of the hosts. */
  readonly runsIn?: string | undefined;
  readonly peer?: FlowPeer;
}

/** Each address of a Service repeats its ports. The addresses beyond these limits name no flow. */
const MAX_SERVICE_ADDRESSES = 256;
const MAX_SERVICE_PAIRS = 65_536;

const addressesOf = (nets: readonly string[]): string[] => nets.map((net) => net.slice(0, net.indexOf("/")));

/**
 * Returns the claims of an object. A pod's first claim is its name.
 *
 * @param finalAddresses Stand in for those of a pod that never reported any while it ran.
 */
export function claimsIn(update: Update | undefined, finalAddresses: readonly string[] = []): Claim[] {
  if (update?.value === undefined) return [];
  const { key, path, value, createdAtMs: createdMs } = update;
  const claim = (text: string, holder: Holder, node = ""): Claim => {
    const id = [path, holder.uidHash ?? createdMs, holder.rank, text].join(" ");
    return { id, claim: text, node, holder, createdMs };
  };
  const ofHost = (name: string, addresses: readonly string[]): Claim[] => [
    { ...claim(`host ${name}`, { kind: "node", name }, name), runsIn: "" },
    ...addressesOf(hostNets(addresses)).map((address) => claim(address, { kind: "node", name }, name)),
  ];
  if (key.type === "WorkloadEndpoint") {
    const endpoint = value as WorkloadEndpoint;
    // A tenant can write any address in the annotations of CNI plugins, but only the pod's node writes an early one.
    const nets = hasUnconfirmedAddresses(endpoint) && !hasEarlyAddresses(endpoint) ? [] : workloadNets(endpoint);
    const peer = workloadPeer(key, endpoint, "");
    const holder: Holder = {
      kind: "pod",
      name: key.workload,
      uidHash: endpoint.uid_hash,
      ...(isMirrorPod(endpoint) && { isMirror: true }),
      ...(update.isTerminating === true && { isTerminating: true }),
    };
    const ofPod = (text: string, own: Holder): Claim => ({ ...claim(text, own, key.hostname), peer });
    const unchecked = nets.length > 0 ? [] : addressesOf(hostNets(finalAddresses));
    return [
      { ...ofPod(`pod ${key.workload}`, holder), runsIn: nets.length > 0 ? peer.namespace : undefined },
      ...addressesOf(nets).map((address) => ofPod(address, holder)),
      ...unchecked.map((address) => ofPod(address, { ...holder, isUnchecked: true })),
    ];
  }
  if (key.type === "HostEndpoint") {
    const { expected_ipv4_addrs, expected_ipv6_addrs } = value as HostEndpoint;
    return ofHost(key.hostname, [...expected_ipv4_addrs, ...expected_ipv6_addrs]);
  }
  if (key.type !== "Resource") return [];
  if (key.kind === "Node") return ofHost(key.name, claimsOf(key, value)?.nodeAddresses ?? []);
  if (key.kind === "Profile" && key.name.startsWith(NAMESPACE_PROFILE_PREFIX)) {
    const name = key.name.slice(NAMESPACE_PROFILE_PREFIX.length);
    const labels = namespaceLabelsOf((value as ProfileResource).spec?.labelsToApply ?? {});
    return [claim(`namespace ${name}`, { kind: "namespace", name, labels })];
  }
  if (key.kind !== "KubernetesService") return [];
  const service = value as ServiceResource;
  const limit = Math.min(MAX_SERVICE_ADDRESSES, MAX_SERVICE_PAIRS / (service.spec?.ports?.length ?? 0));
  // A flow is named after a Service only if kube-proxy translates its destination.
  return SERVICE_USES.filter((use) => use !== "requestedIps").flatMap((use, rank) =>
    serviceAddresses(service, use)
      .slice(0, limit)
      .map((address) => {
        const ports = (service.spec?.ports ?? []).map(
          ({ protocol = "TCP", port, nodePort }) =>
            `${protocol.toLowerCase()} ${use === "nodePorts" ? nodePort : port}`,
        );
        return claim(`service ${address}`, { kind: "service", name: `${key.namespace}/${key.name}`, ports, rank });
      }),
  );
}
