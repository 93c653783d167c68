import { compareStrings, spellingHint } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { formatAddress, parseAddress } from "@bulrush/ip";
import {
  canonicalDomain,
  type EndpointSliceResource,
  matchesDomain,
  SERVICE_USES,
  serviceAddresses,
  type ServiceResource,
  type ServiceUse,
  type Update,
} from "@bulrush/model";
import type { ServiceUpdate } from "@bulrush/proto";
import type { ResolvedEnd } from "../flow/host-endpoints.ts";
import type { KnownEnds } from "../flow/known-ends.ts";
import { endAddresses, protocolText, resolveEnd } from "../flow/packet.ts";
import type { FlowText } from "../flow/parse-flow.ts";
import { translations } from "./kube-proxy.ts";
import { isAssumedSlice, StoredServices } from "./selected-slices.ts";
import { fullName, isClusterName, podRecordAddress, type ServiceName, serviceNames } from "./service-name.ts";

/** The flows that a flow stands for, with the Service (`namespace/name`) that leads to them, or an error message. */
export type FlowTargets =
  | { readonly service?: string; readonly note?: string; readonly flows: readonly FlowText[] }
  | { readonly problem: string };

type ServicePort = NonNullable<NonNullable<ServiceResource["spec"]>["ports"]>[number];

/** A flow's destination as a Service. `address` is absent if the flow gives a name. */
interface Target extends ServiceName {
  readonly use: ServiceUse;
  readonly address?: string | undefined;
  /** The node that the destination address belongs to. */
  readonly node?: string | undefined;
}

/** ExternalName Services followed in a chain. A longer chain is reported as a loop. */
const MAX_ALIASES = 8;
const POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name";

/** Resolves the destinations of flows that are Services, as cluster DNS and kube-proxy do. It reads its input once. */
export class Services {
  readonly #state: DataplaneState;
  readonly #ends: KnownEnds;
  readonly #updates: readonly Update[] | undefined;
  readonly #isScoped: boolean;
  readonly #services: ReadonlyMap<string, ServiceResource>;
  readonly #stored: StoredServices;
  /** The Services at each address, and at each node port as `:PORT`. */
  readonly #frontends: ReadonlyMap<string, readonly (Target & { readonly key: string })[]>;

  /**
   * @param updates The datastore's contents. An agent has none, so it recognizes a Service but cannot resolve it.
   * @param isScoped Whether the state may lack Services and namespaces.
   */
  constructor(state: DataplaneState, ends: KnownEnds, updates?: readonly Update[], isScoped = false) {
    this.#state = state;
    this.#ends = ends;
    this.#updates = updates;
    this.#isScoped = isScoped;
    this.#stored = new StoredServices(updates ?? []);
    this.#services = updates ? this.#stored.services : new Map(state.services.values().map(asEntry));
    this.#frontends = Map.groupBy(
      [...this.#services].flatMap(([service, each]) =>
        SERVICE_USES.flatMap((use) => serviceAddresses(each, use).map((key) => ({ service, use, key }))),
      ),
      ({ key }) => key,
    );
  }

  /**
   * Expands a flow to a Service into one flow per backend, each with its original destination. The Service is
   * `service:NAMESPACE/NAME`, a DNS name, one of its addresses, or a node and a node port. The port can be a name.
   * Returns any other flow unchanged, and a problem for a name, a port or backends that the input does not have.
   */
  targetsOf(flow: FlowText, depth = 0): FlowTargets {
    if (typeof flow.to !== "string") return { flows: [flow] };
    const podAddress = podRecordAddress(flow.to);
    if (parseAddress(podAddress ?? "")) return { flows: [{ ...flow, to: podAddress }] };
    const source = this.#resolve(flow.from);
    const target = this.#byAddress(flow, flow.to) ?? this.#byName(flow.to, source);
    if (target === undefined) {
      if (!this.#isScoped || !this.#mayBeService(flow.to)) return { flows: [flow] };
      const note = `the verdict holds only if this flow to ${flow.to} does not go to a Service, which the agent cannot tell; use --live`;
      return { note, flows: [flow] };
    }
    const { service } = target;
    const resource = this.#services.get(service);
    if (resource === undefined) {
      if (this.#isScoped)
        return {
          problem: `Cannot look up ${flow.to}: the agent does not receive all Services; use --live, or name a backend`,
        };
      const hint = spellingHint(service, this.#services.keys());
      return { problem: `Unknown service "${service}"${flow.to.startsWith("service:") ? "" : ` (${flow.to})`}${hint}` };
    }
    if (this.#updates === undefined)
      return {
        problem: `${flow.to} is the Service "${service}", whose backends the agent does not know; use --live, or name a backend`,
      };
    const isLookedUp = target.use === "clusterIps" && !target.address && !flow.to.startsWith("service:");
    const alias = isLookedUp && fullName(flow.to, service);
    const named = alias && this.#isInRule(alias) ? { ...flow, aliases: [flow.aliases ?? [], alias].flat() } : flow;
    if (resource.spec?.type !== "ExternalName") return this.#backendFlows(named, resource, target, source);
    if (depth >= MAX_ALIASES) return { problem: `Service "${service}" is an ExternalName that leads back to itself` };
    const name = canonicalDomain(resource.spec.externalName ?? "");
    const port = portOf(resource, flow, target.use)?.port ?? flow.port;
    const targets = this.targetsOf({ ...named, port, to: parseAddress(name) ? name : `${name}.` }, depth + 1);
    return "problem" in targets ? targets : { service, note: `Service ${service} is an alias of ${name}`, ...targets };
  }

  #resolve(text: unknown): ResolvedEnd | undefined {
    const end = typeof text === "string" ? this.#ends.find(text, "from") : undefined;
    return end === undefined || "problem" in end ? undefined : resolveEnd(this.#state, end);
  }

  /** Returns whether a destination could be a DNS name, an address or a node port of a Service. */
  #mayBeService(to: string): boolean {
    const end = this.#resolve(to);
    return end === undefined ? serviceNames(to, undefined).length > 0 : end.workload === undefined;
  }

  #byAddress(flow: FlowText, to: string): Target | undefined {
    const end = this.#services.size === 0 ? undefined : this.#resolve(to);
    if (end === undefined) return undefined;
    const address = end.address && formatAddress(end.address);
    const node = end.host?.name;
    const keys = [address ?? "", ...(node === undefined ? [] : [`:${Number(flow.port)}`])];
    const claims = keys
      .flatMap((key) => this.#frontends.get(key) ?? [])
      .sort((a, b) => SERVICE_USES.indexOf(a.use) - SERVICE_USES.indexOf(b.use));
    const found = claims.find(({ service, use }) => portOf(this.#services.get(service), flow, use));
    // An external IP can also be the address of a node or a pod, which receives the other ports.
    const target = found ?? ((end.host ?? end.workload) ? undefined : claims[0]);
    return target && { ...target, address, node };
  }

  #byName(to: string, source: ResolvedEnd | undefined): Target | undefined {
    if (to.startsWith("service:")) return { service: to.slice("service:".length), use: "clusterIps" };
    if (parseAddress(to) !== undefined) return undefined;
    const names = serviceNames(to, source?.workload?.id.workload.match(/^(.*)\//)?.[1]);
    const found = names.find(({ service }) => this.#services.has(service));
    if (found !== undefined) return { ...found, use: "clusterIps" };
    // Without such a Service, the name is external, unless it looks like a mistake and no rule expects it.
    const service = names.at(-1)?.service ?? canonicalDomain(to);
    const isInNamespace = to.split(".").length === 2 && this.#state.namespaces.has(service.split("/")[0] ?? "");
    const isInternal =
      canonicalDomain(to).endsWith(".cluster.local") || ((isClusterName(to) || isInNamespace) && !this.#isInRule(to));
    return isInternal ? { service, use: "clusterIps" } : undefined;
  }

  #isInRule(domain: string): boolean {
    const name = canonicalDomain(domain);
    return [...this.#state.policies.values()].some(({ policy }) =>
      policy.outbound_rules.some(({ dst_domains }) => dst_domains && matchesDomain(dst_domains, name)),
    );
  }

  #backendFlows(
    flow: FlowText,
    resource: ServiceResource,
    target: Target,
    source: ResolvedEnd | undefined,
  ): FlowTargets {
    const { service, hostname } = target;
    // DNS answers with the addresses of the pods, and nothing translates the port.
    const isDirect =
      hostname !== undefined || [resource.spec?.clusterIP, resource.spec?.clusterIPs?.[0]].includes("None");
    const keepsPort = isDirect && (flow.port === undefined || !Number.isNaN(Number(flow.port)));
    const port = portOf(resource, flow, target.use);
    if (port === undefined && !keepsPort) return { problem: noSuchPort(service, resource, flow) };
    const stored = this.#stored.slices.get(service);
    const slices = stored ?? this.#stored.selectedBy(service);
    const all = slices.flatMap((slice) => {
      const number = keepsPort ? flow.port : targetPortOf(slice, port);
      if (number === undefined && !keepsPort) return [];
      return (slice.endpoints ?? []).flatMap((endpoint) =>
        (endpoint.addresses ?? []).flatMap((to) => {
          const end = parseAddress(to) && this.#resolve(to);
          const isWanted = hostname === undefined || hostname === endpoint.hostname || this.#hasHostname(end, hostname);
          return end && isWanted ? [{ to, port: number, end }] : [];
        }),
      );
    });
    const family = this.#familyOf(
      flow,
      target,
      source,
      all.map(({ end }) => end),
    );
    const backends = new Map(
      all.filter(({ end }) => end.address?.family === family).map((each) => [`${each.to} ${String(each.port)}`, each]),
    );
    const address = target.address ?? this.#addressOf(resource, target, family);
    const nodes = [...this.#state.hostMetadata.keys()].sort(compareStrings);
    const flows = [...backends.values()].flatMap(({ to, port: number, end }): FlowText[] => {
      const direct = { ...flow, to, port: number };
      // A name opens no pod's own address, and a Service's address only toward the pods that the Service selects.
      const isOpened = isDirect ? !end.workload && !end.host : end.workload && resource.spec?.selector;
      if (!isOpened) delete direct.aliases;
      if (isDirect) return [direct];
      const clientPort = target.use === "nodePorts" ? port?.nodePort : port?.port;
      return translations(resource, target, source, end, nodes).map((translation) => ({
        ...direct,
        original: { address, port: clientPort, ...translation },
      }));
    });
    if (flows.length === 0) {
      const which =
        hostname === undefined ? `IPv${family} backends on this port` : `pod with the hostname "${hostname}"`;
      const where = backends.size > 0 ? " on the node that receives the flow, and its traffic policy is Local" : "";
      return { problem: `Service "${service}" has no ${which}${where}` };
    }
    const notes = [];
    if (stored?.some(isAssumedSlice) ?? true)
      notes.push(
        `Service ${service} has no EndpointSlice in the ${stored ? "manifests" : "datastore"}; the pods that it selects are assumed to be its backends`,
      );
    if (target.use !== "clusterIps" && nodes.length < 2 && resource.spec?.externalTrafficPolicy !== "Local")
      notes.push(
        "The input has only one node; another node would masquerade the connection, so that policy sees that node as the source",
      );
    return { service, flows, ...(notes.length > 0 && { note: notes.join(". ") }) };
  }

  /** Returns the IP version that the flow gives, or else the first that the source and a backend have. */
  #familyOf(
    flow: FlowText,
    { address }: Target,
    source: ResolvedEnd | undefined,
    backends: readonly ResolvedEnd[],
  ): 4 | 6 {
    const given = parseAddress(address ?? "")?.family ?? source?.address?.family ?? Number(flow.ipVersion);
    if (given === 4 || given === 6) return given;
    const offered = ([4, 6] as const).filter((family) => backends.some((end) => end.address?.family === family));
    return offered.find((family) => source && endAddresses(this.#state, source)[family]) ?? offered[0] ?? 4;
  }

  #addressOf(resource: ServiceResource, { node }: Target, family: 4 | 6): string | undefined {
    if (node === undefined)
      return serviceAddresses(resource, "clusterIps").find((ip) => parseAddress(ip)?.family === family);
    const address = endAddresses(this.#state, resolveEnd(this.#state, { host: node }))[family];
    return address && formatAddress(address);
  }

  /** Matches a backend's dashed address, the name of a StatefulSet's pod, or any ordinal if the pod is a stand-in. */
  #hasHostname(backend: ResolvedEnd | undefined, hostname: string): boolean {
    if (backend?.address && formatAddress(backend.address).replaceAll(/[.:]/g, "-") === hostname) return true;
    const id = backend?.workload?.id.workload ?? "";
    const pods = this.#stored.pods.get(id.split("/")[0] ?? "");
    const pod = pods?.find(({ namespace, name }) => `${namespace}/${name}` === id);
    const podName = pod?.labels.get(POD_NAME_LABEL);
    if (podName === undefined || podName === pod?.name) return pod?.name === hostname;
    return podName.replace(/\d+$/, "") === hostname.replace(/\d+$/, "");
  }
}

function protocolOf({ protocol }: FlowText): string {
  const text = String(protocol);
  return (/^\d+$/.test(text) ? protocolText(Number(text)) : text).toUpperCase();
}

function portOf(service: ServiceResource | undefined, flow: FlowText, use: ServiceUse): ServicePort | undefined {
  const field = use === "nodePorts" ? "nodePort" : "port";
  return service?.spec?.ports?.find(
    (port) =>
      (port.protocol || "TCP") === protocolOf(flow) &&
      (port[field] === Number(flow.port) || (port.name || null) === flow.port),
  );
}

function targetPortOf({ ports }: EndpointSliceResource, port: ServicePort | undefined): number | undefined {
  const isSame = (other: Partial<ServicePort>): boolean =>
    (other.name ?? "") === (port?.name ?? "") && (other.protocol || "TCP") === (port?.protocol || "TCP");
  return ports?.find(isSame)?.port ?? undefined;
}

function noSuchPort(service: string, { spec }: ServiceResource, flow: FlowText): string {
  const ports = (spec?.ports ?? []).map(
    ({ protocol, port, name }) => `${protocol || "TCP"} ${port}${name ? ` (${name})` : ""}`,
  );
  const requested = flow.port === undefined ? "(none given)" : String(flow.port as string | number);
  return `Service "${service}" has no port ${protocolOf(flow)} ${requested}; it has ${ports.join(", ") || "none"}`;
}

function asEntry({ name, namespace, ...service }: ServiceUpdate): [string, ServiceResource] {
  const spec = {
    clusterIPs: service.cluster_ips,
    externalIPs: service.external_ips,
    loadBalancerIP: service.loadbalancer_ip,
    ports: service.ports.map(({ protocol, port, node_port }) => ({ protocol, port, nodePort: node_port })),
  };
  const status = { loadBalancer: { ingress: service.loadbalancer_ingress_ips.map((ip) => ({ ip })) } };
  const resource = { apiVersion: "v1", kind: "Service", metadata: { name, namespace }, spec, status };
  return [`${namespace}/${name}`, resource as ServiceResource];
}
