/** Predicts the EndpointSlices that Kubernetes creates for a Service with a selector. */
import {
  type EndpointSliceResource,
  SERVICE_NAME_LABEL,
  serviceAddresses,
  serviceOfSlice,
  type ServiceResource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";

/** A pod that a Service may select. */
export interface SelectablePod {
  readonly namespace: string;
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  readonly addresses: readonly string[];
  /** The named ports. A protocol can have either case. */
  readonly ports: readonly { readonly name: string; readonly protocol: string | number; readonly port: number }[];
  /** The pod's name in the DNS records of a headless Service, if it has one. */
  readonly hostname?: string | undefined;
}

const ASSUMED_SUFFIX = "-assumed";

/** Returns whether {@link selectedSlices} made an EndpointSlice. Its name tells, because conversion drops labels. */
export function isAssumedSlice({ metadata }: EndpointSliceResource): boolean {
  return metadata.name.endsWith(ASSUMED_SUFFIX);
}

/**
 * Returns the EndpointSlices of the pods that a valid Service selects: one for each IP family and set of target ports,
 * because a named port can have a different number in each pod. A Service without a selector has none.
 */
export function selectedSlices(service: ServiceResource, pods: readonly SelectablePod[]): EndpointSliceResource[] {
  const { name, namespace = "default" } = service.metadata;
  const selector = Object.entries(service.spec?.selector ?? {});
  if (selector.length === 0 || service.spec?.type === "ExternalName") return [];
  const endpoints = pods
    .filter((pod) => pod.namespace === namespace && selector.every(([key, value]) => pod.labels.get(key) === value))
    .flatMap((pod) => pod.addresses.map((address) => ({ pod, address, ports: targetPorts(service, pod) })))
    .filter(({ address }) => servesFamilyOf(service, address));
  const groups = Map.groupBy(endpoints, ({ address, ports }) => JSON.stringify([address.includes(":"), ports]));
  return [...groups.values()].map((group) => {
    const { address = "", ports = [] } = group[0] ?? {};
    return {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: {
        name: `${name}-${address.toLowerCase().replaceAll(/[.:]/g, "-")}${ASSUMED_SUFFIX}`,
        namespace,
        labels: { [SERVICE_NAME_LABEL]: name },
      },
      addressType: address.includes(":") ? "IPv6" : "IPv4",
      endpoints: group.map(({ address, pod: { hostname } }) => ({
        addresses: [address],
        ...(hostname !== undefined && { hostname }),
      })),
      ports,
    };
  });
}

/** Indexes the Services among a datastore's updates, and their EndpointSlices, by the Service's `namespace/name`. */
export class StoredServices {
  readonly services: ReadonlyMap<string, ServiceResource>;
  readonly slices: ReadonlyMap<string | undefined, readonly EndpointSliceResource[]>;
  readonly #updates: readonly Update[];
  #pods: ReadonlyMap<string, readonly SelectablePod[]> | undefined;

  constructor(updates: readonly Update[]) {
    const services = resourcesOfKind<ServiceResource>(updates, "KubernetesService");
    const slices = resourcesOfKind<EndpointSliceResource>(updates, "KubernetesEndpointSlice");
    this.services = new Map(services.map((each) => [`${each.metadata.namespace}/${each.metadata.name}`, each]));
    this.slices = Map.groupBy(slices, serviceOfSlice);
    this.#updates = updates;
  }

  /** The pods, by namespace. They are indexed on first use. */
  get pods(): ReadonlyMap<string, readonly SelectablePod[]> {
    this.#pods ??= selectablePods(this.#updates);
    return this.#pods;
  }

  /** Returns the {@link selectedSlices} of a Service, or none if it does not exist. */
  selectedBy(name: string): EndpointSliceResource[] {
    const service = this.services.get(name);
    if (service === undefined) return [];
    const pods = this.pods.get(service.metadata.namespace ?? "") ?? [];
    return selectedSlices(service, pods);
  }
}

function resourcesOfKind<T>(updates: readonly Update[], kind: string): T[] {
  const matching = updates.filter(({ key, value }) => key.type === "Resource" && key.kind === kind && value);
  return matching.map(({ value }) => value as T);
}

function selectablePods(updates: readonly Update[]): ReadonlyMap<string, readonly SelectablePod[]> {
  const pods = updates.flatMap(({ key, value }): SelectablePod[] => {
    if (key.type !== "WorkloadEndpoint" || value === undefined) return [];
    const { labels, ports, ipv4_nets, ipv6_nets } = value as WorkloadEndpoint;
    const [namespace = "", name = ""] = key.workload.split("/");
    const addresses = [...ipv4_nets, ...ipv6_nets].map((net) => net.replace(/\/\d+$/, ""));
    return [{ namespace, name, labels, addresses, ports: ports ?? [] }];
  });
  return Map.groupBy(pods, ({ namespace }) => namespace);
}

function servesFamilyOf(service: ServiceResource, address: string): boolean {
  const clusterIPs = serviceAddresses(service, "clusterIps");
  return clusterIPs.length === 0 || clusterIPs.some((ip) => ip.includes(":") === address.includes(":"));
}

/** Returns the pod's port for each port of a Service, except for the named ports that the pod lacks. */
function targetPorts({ spec }: ServiceResource, pod: SelectablePod): NonNullable<EndpointSliceResource["ports"]> {
  return (spec?.ports ?? []).flatMap((servicePort) => {
    const protocol = servicePort.protocol || "TCP";
    const target = servicePort.targetPort || servicePort.port;
    const port = typeof target === "number" ? target : namedPortOf(pod, target, protocol);
    return port === undefined ? [] : [{ name: servicePort.name ?? "", protocol, port }];
  });
}

function namedPortOf({ ports }: SelectablePod, name: string, protocol: string): number | undefined {
  return ports.find((port) => port.name === name && String(port.protocol).toUpperCase() === protocol)?.port;
}
