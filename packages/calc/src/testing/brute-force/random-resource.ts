import type { EndpointSliceResource, Resource, ResourceKind } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import type { KV } from "../harness.ts";
import { PROFILES, randomLabels, V4, V6 } from "./random-endpoint.ts";
import { NAMESPACES, PORT_NUMBERS, SERVICES } from "./random-rule.ts";
import { LABEL_NAMES, LABEL_VALUES, randomSelector } from "./random-selector.ts";

const CALICO = "projectcalico.org/v3";

function resource(kind: ResourceKind, namespace: string, value: Resource): KV {
  return { key: { type: "Resource", kind, namespace, name: value.metadata.name }, value };
}

/** Returns a random v3 Profile, from which endpoints and network sets inherit labels. */
export function randomProfile(d: Choices): KV {
  const names = [...LABEL_NAMES, "pcns.env", "pcsa.role"];
  const labelsToApply = Object.fromEntries(d.subset(names, 4).map((name) => [name, d.pick(LABEL_VALUES)]));
  const spec = d.chance(0.9) ? { labelsToApply } : {};
  return resource("Profile", "", { apiVersion: CALICO, kind: "Profile", metadata: { name: d.pick(PROFILES) }, spec });
}

/** Returns random legacy ProfileLabels, which the graph must ignore. */
export function randomProfileLabels(d: Choices): KV {
  return { key: { type: "ProfileLabels", name: d.pick(PROFILES) }, value: randomLabels(d) };
}

const ADDRESS_TYPES = [
  ["IPv4", V4],
  ["IPv4", V4],
  ["IPv6", V6],
  ["FQDN", ["name.example"]],
] as const;

export function randomSlice(d: Choices): KV {
  const namespace = d.pick(NAMESPACES);
  const [addressType, addresses] = d.pick(ADDRESS_TYPES);
  const slice: EndpointSliceResource = {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `slice-${d.below(2)}`,
      namespace,
      labels: d.chance(0.95) ? { "kubernetes.io/service-name": d.pick(SERVICES) } : {},
    },
    addressType,
    endpoints: d.many(2, () => ({
      addresses: d.subset(addresses, 2),
      conditions: { ready: d.chance(0.5) },
    })),
    ports: d.many(2, () => ({
      ...(d.chance(0.9) && { port: d.pick(PORT_NUMBERS) }),
      ...(d.chance(0.8) && { protocol: d.pick(["TCP", "UDP", "SCTP"]) }),
    })),
  };
  return resource("KubernetesEndpointSlice", namespace, slice);
}

export function randomService(d: Choices): KV {
  const namespace = d.pick(NAMESPACES);
  const clusterIPs = d.subset(["10.96.0.1", "fd01::1"]);
  const value = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: d.pick(SERVICES), namespace },
    spec: {
      type: d.pick(["ClusterIP", "LoadBalancer"]),
      ...(clusterIPs.length > 0 && { clusterIP: clusterIPs[0], clusterIPs }),
      ...(d.chance(0.4) && { externalIPs: ["172.16.0.9"] }),
      ...(d.chance(0.4) && { loadBalancerIP: "172.16.0.10" }),
      ports: d.many(2, () => ({ protocol: d.pick(["TCP", "UDP"]), port: d.pick(PORT_NUMBERS), nodePort: 30_000 })),
    },
    status: { loadBalancer: { ingress: d.subset([{ ip: "172.16.0.11" }]) } },
  };
  return resource("KubernetesService", namespace, value);
}

export function randomBgpConfig(d: Choices): KV {
  const cidrs = (): { cidr: string }[] => d.subset(["10.96.0.0/12", "", "fd01::/64"]).map((cidr) => ({ cidr }));
  const spec = {
    ...(d.chance(0.6) && { serviceClusterIPs: cidrs() }),
    ...(d.chance(0.6) && { serviceExternalIPs: cidrs() }),
    ...(d.chance(0.6) && { serviceLoadBalancerIPs: cidrs() }),
  };
  const metadata = { name: d.pick(["default", "node.other-1"]) };
  return resource("BGPConfiguration", "", { apiVersion: CALICO, kind: "BGPConfiguration", metadata, spec });
}

export function randomFelixConfig(d: Choices): KV {
  const metadata = {
    name: d.pick(["config-1", "config-2"]),
    creationTimestamp: d.pick(["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"]),
  };
  const nodeSelector = d.chance(0.9) ? randomSelector(d, 1).replaceAll("global()", "all()") : "";
  const spec = { nodeSelector, ...(d.chance(0.5) && { mtu: d.pick(["d", "e"]) }) };
  return resource("FelixConfiguration", "", { apiVersion: CALICO, kind: "FelixConfiguration", metadata, spec });
}
