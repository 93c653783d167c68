import { must } from "@bulrush/base";
import { formatAddress, parseAddress } from "@bulrush/ip";
import type { PodResource } from "@bulrush/model";
import type { AddressTraits } from "../classes/address-traits.ts";
import { classifyEndpoints, type Endpoint } from "../classes/endpoint-classes.ts";
import type { ExternalClass } from "../classes/external-addresses.ts";
import type { Explainer } from "../flow/explainer.ts";
import { podOwner } from "../flow/pod-owner.ts";

/** A workload endpoint, a host endpoint, or a pod that uses the host network. */
export interface Member extends Endpoint {
  /** The pod and its workload, each as `namespace/name`. Absent for a host endpoint. */
  readonly pod?: { readonly name: string; readonly owner: string };
}

/** Returns the classes of endpoints, followed by the classes of `hostNetworkPods`. */
export function classifyMembers(
  explainer: Explainer,
  traits: AddressTraits,
  external: readonly ExternalClass[],
  hostNetworkPods: readonly PodResource[],
): readonly (readonly Member[])[] {
  const classes = classifyEndpoints([explainer], traits, false).map((members) =>
    members.map(([only]): Member => {
      const endpoint = must(only, "endpoint");
      const id = endpoint.resolved.workload?.id;
      return id === undefined ? endpoint : { ...endpoint, pod: { name: id.workload, owner: explainer.ownerOf(id) } };
    }),
  );
  const hostEndpoints = Map.groupBy(classes.flat(), ({ resolved }) => resolved.host?.name);
  const pods = hostNetworkPods.map(({ metadata, spec, status }): Member => {
    const name = `${metadata.namespace ?? "default"}/${metadata.name}`;
    const node = spec?.nodeName ?? "";
    const hosts = hostEndpoints.get(node) ?? [];
    const known = (status?.podIPs?.map(({ ip }) => ip) ?? [status?.podIP]).flatMap(
      (ip) => parseAddress(ip ?? "") ?? [],
    );
    // The first class is that of the IPv4 addresses that no rule lists.
    const addresses = known.length > 0 ? known : [must(external[0], "external class").address];
    const host = hosts.length === 0 ? undefined : { name: node };
    return {
      id: name,
      end: host === undefined ? { address: formatAddress(must(addresses[0], "address")) } : { host: node },
      resolved: { workload: undefined, host, address: undefined },
      addresses,
      chain: {
        tiers: hosts.flatMap(({ chain }) => chain.tiers),
        profiles: hosts.flatMap(({ chain }) => chain.profiles),
        attributes: "",
      },
      hostTiers: [],
      pod: { name, owner: podOwner(name, metadata.generateName, new Map(Object.entries(metadata.labels ?? {}))) },
    };
  });
  const keyOf = ({ addresses, resolved }: Member): string =>
    JSON.stringify([addresses.map((address) => traits.keyOf(address)), resolved.host]);
  return [...classes, ...Map.groupBy(pods, keyOf).values()];
}
