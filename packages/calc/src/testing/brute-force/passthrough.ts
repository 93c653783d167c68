import type { NodeResource, Resource, ServiceResource } from "@bulrush/model";
import { type Contents, entriesOf, resourcesOf, type View } from "./contents.ts";
import { naiveMatch } from "./naive-selector.ts";
import { addressesOfNode } from "./sets.ts";

type Sections = Record<string, unknown>;

/** Returns the expected dataplane state for resources that the graph forwards with little or no processing. */
export function expectedPassthrough(view: View): Sections {
  const { contents } = view;
  return {
    hostMetadata: Object.fromEntries(
      resourcesOf(contents, "Node").flatMap(([key, node]) => {
        const metadata = hostMetadata(node as NodeResource);
        const podCidrs = (node as NodeResource).status?.podCIDRs ?? [];
        return metadata === undefined
          ? []
          : [
              [
                key.name,
                {
                  msg: "HostMetadataUpdate",
                  hostname: key.name,
                  ...metadata,
                  ...(podCidrs.length > 0 && { pod_cidrs: podCidrs }),
                },
              ],
            ];
      }),
    ),
    ipamPools: Object.fromEntries(
      entriesOf(contents, "IPPool").map(([key, pool]) => {
        const id = key.cidr.replace("/", "-");
        const { cidr, masquerade, ipip_mode, vxlan_mode, allowed_uses } = pool;
        return [id, { msg: "IPAMPoolUpdate", id, pool: { cidr, masquerade, ipip_mode, vxlan_mode, allowed_uses } }];
      }),
    ),
    services: Object.fromEntries(
      resourcesOf(contents, "KubernetesService").map(([key, service]) => [
        `${key.namespace}/${key.name}`,
        {
          msg: "ServiceUpdate",
          name: key.name,
          namespace: key.namespace,
          ...serviceFields(service as ServiceResource),
        },
      ]),
    ),
    ...profiles(contents),
    ...wireguard(contents),
    globalBgpConfig: bgpConfig(contents),
  };
}

function hostMetadata(node: NodeResource): object | undefined {
  const { spec } = node;
  const bgp = spec?.bgp;
  const isEmpty = bgp !== undefined && Object.values(bgp).every((value) => value === "" || value === 0);
  if (isEmpty) return undefined;
  const fallback = (family: 4 | 6): string => {
    const ofType = (type: string): string | undefined =>
      spec?.addresses?.find((entry) => entry.type === type && entry.address.includes(":") === (family === 6))?.address;
    const address = ofType("InternalIP") ?? ofType("ExternalIP");
    return address === undefined ? "" : `${address}/${family === 4 ? 32 : 128}`;
  };
  const primary = [bgp?.ipv4Address ?? fallback(4), bgp?.ipv6Address ?? fallback(6)];
  const others = addressesOfNode(node).filter((address) => !primary.some((cidr) => cidr.startsWith(`${address}/`)));
  return {
    ipv4_addr: primary[0],
    ipv6_addr: primary[1],
    ...(others.length > 0 && { other_addrs: others }),
    asnumber: bgp?.asNumber === undefined ? "" : String(bgp.asNumber),
  };
}

function serviceFields({ spec, status }: ServiceResource): object {
  const ingress =
    (status as { loadBalancer?: { ingress?: { ip: string }[] } } | undefined)?.loadBalancer?.ingress ?? [];
  return {
    type: spec?.type ?? "",
    cluster_ips: spec?.clusterIPs ?? [],
    loadbalancer_ip: spec?.loadBalancerIP ?? "",
    external_ips: spec?.externalIPs ?? [],
    ports: (spec?.ports ?? []).map(({ protocol = "", port, nodePort = 0 }) => ({
      protocol,
      port,
      node_port: nodePort,
    })),
    loadbalancer_ingress_ips: ingress.map(({ ip }) => ip),
  };
}

/** Returns the namespaces and service accounts that `kns.*` and `ksa.*` profiles represent. */
function profiles(contents: Contents): Sections {
  const namespaces: Record<string, unknown> = {};
  const serviceAccounts: Record<string, unknown> = {};
  for (const [{ name: profile }, { spec }] of resourcesOf(contents, "Profile")) {
    const applied = Object.entries(
      (spec as { labelsToApply?: Record<string, string> } | undefined)?.labelsToApply ?? {},
    );
    const [, id, namespace, name] = /^(?:kns\.(.+)|ksa\.([^.]+)\.(.+))$/s.exec(profile) ?? [];
    const prefix = id === undefined ? /^pcsa\./ : /^pcns\./;
    const labels = Object.fromEntries(applied.map(([key, value]) => [key.replace(prefix, ""), value]));
    if (id !== undefined) namespaces[id] = { msg: "NamespaceUpdate", id, labels };
    if (name !== undefined)
      serviceAccounts[`${namespace}/${name}`] = { msg: "ServiceAccountUpdate", id: { namespace, name }, labels };
  }
  return { namespaces, serviceAccounts };
}

/** Returns the expected IPv4 and IPv6 WireGuard endpoints. A family without a public key has no endpoint. */
function wireguard(contents: Contents): Sections {
  const v4: Record<string, unknown> = {};
  const v6: Record<string, unknown> = {};
  for (const [{ hostname }, value] of entriesOf(contents, "Wireguard")) {
    const { publicKey = "", publicKeyV6 = "" } = value;
    if (publicKey !== "")
      v4[hostname] = {
        msg: "WireguardEndpointUpdate",
        hostname,
        public_key: publicKey,
        interface_ipv4_addr: value.interfaceIPv4Addr ?? "",
      };
    if (publicKeyV6 !== "")
      v6[hostname] = {
        msg: "WireguardEndpointV6Update",
        hostname,
        public_key_v6: publicKeyV6,
        interface_ipv6_addr: value.interfaceIPv6Addr ?? "",
      };
  }
  return { wireguard: v4, wireguardV6: v6 };
}

interface BgpSpec {
  readonly serviceClusterIPs?: readonly { readonly cidr: string }[];
  readonly serviceExternalIPs?: readonly { readonly cidr: string }[];
  readonly serviceLoadBalancerIPs?: readonly { readonly cidr: string }[];
}

/** Returns the expected message for the BGPConfiguration named "default", with empty fields if it does not exist. */
function bgpConfig(contents: Contents): object {
  const found = resourcesOf(contents, "BGPConfiguration").find(([key]) => key.name === "default");
  const spec = ((found?.[1] as Resource | undefined)?.spec ?? {}) as BgpSpec;
  const cidrs = (list: "Cluster" | "External" | "LoadBalancer"): string[] =>
    (spec[`service${list}IPs`] ?? []).map(({ cidr }) => cidr).filter((cidr) => cidr !== "");
  return {
    msg: "GlobalBGPConfigUpdate",
    service_cluster_cidrs: cidrs("Cluster"),
    service_external_cidrs: cidrs("External"),
    service_loadbalancer_cidrs: cidrs("LoadBalancer"),
  };
}

/** Returns the expected encapsulation after in-sync, derived from the IP pools unless explicitly configured. */
export function expectedEncapsulation({ contents, config }: View): object {
  const pools = entriesOf(contents, "IPPool").map(([, pool]) => ({ ...pool, isV6: pool.cidr.includes(":") }));
  const programsNoEncap =
    config.programClusterRoutes === "Enabled" || config.programClusterRoutes === "EnabledNoEncapOnly";
  return {
    msg: "Encapsulation",
    ipip_enabled: config.explicitIPIPEnabled ?? pools.some((pool) => pool.ipip_mode !== ""),
    vxlan_enabled: config.explicitVXLANEnabled ?? pools.some((pool) => pool.vxlan_mode !== "" && !pool.isV6),
    vxlan_enabled_v6: pools.some((pool) => pool.vxlan_mode !== "" && pool.isV6),
    no_encap_needed: programsNoEncap && pools.some((pool) => pool.ipip_mode === "" && pool.vxlan_mode === ""),
  };
}

/**
 * Returns the expected configuration after in-sync. Per-host settings take precedence, followed by the oldest
 * FelixConfiguration that selects this node, then global settings.
 */
export function expectedConfig({ contents, hostname }: View): object {
  const global = new Map(entriesOf(contents, "GlobalConfig").map(([key, value]) => [key.name, value]));
  const host = new Map(
    entriesOf(contents, "HostConfig")
      .filter(([key]) => key.hostname === hostname)
      .map(([key, value]) => [key.name, value]),
  );
  const node = resourcesOf(contents, "Node").find(([key]) => key.name === hostname)?.[1];
  const age = ({ metadata }: Resource): string => `${metadata.creationTimestamp} ${metadata.name}`;
  const [selected] = resourcesOf(contents, "FelixConfiguration")
    .map(([, value]) => value)
    .filter(({ spec }) => {
      const { nodeSelector = "" } = (spec ?? {}) as { nodeSelector?: string };
      const labels = new Map(Object.entries(node?.metadata.labels ?? {}));
      return node !== undefined && nodeSelector !== "" && naiveMatch(nodeSelector, labels);
    })
    .sort((a, b) => (age(a) < age(b) ? -1 : 1));
  const selector = selected === undefined ? new Map<string, string>() : parametersOf(selected);
  return { global, selector, host, merged: new Map([...global, ...selector, ...host]) };
}

/** Extracts test parameters from a FelixConfiguration, replacing `felixParametersOf`. */
export function parametersOf({ metadata, spec }: Resource): ReadonlyMap<string, string> {
  const { mtu } = (spec ?? {}) as { mtu?: string };
  return new Map([["From", metadata.name], ...(mtu === undefined ? [] : [["Mtu", mtu] as const])]);
}

/** Returns true if the datastore's ready flag is set. */
export function isReady({ contents }: View): boolean {
  return entriesOf(contents, "ReadyFlag").some(([, value]) => value);
}
