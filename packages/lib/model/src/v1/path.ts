import { unreachable } from "@bulrush/base";
import { familyOf, parseCidr } from "@bulrush/ip";
import { type Key, POLICY_KINDS, type PolicyKind, RESOURCE_PLURALS, type ResourceKind } from "./key.ts";

const RESOURCE_KINDS: ReadonlyMap<string, ResourceKind> = new Map(
  Object.entries(RESOURCE_PLURALS).map(([kind, plural]) => [plural, kind as ResourceKind]),
);

/** Escapes only `%` and `/` in a path segment, as Calico does. */
function escape(segment: string): string {
  return segment.includes("%") || segment.includes("/")
    ? segment.replaceAll("%", "%25").replaceAll("/", "%2f")
    : segment;
}

function unescape(segment: string): string {
  return segment.includes("%") ? segment.replaceAll(/%2f/gi, "/").replaceAll("%25", "%") : segment;
}

function cidrSegment(cidr: string): string {
  return cidr.replace("/", "-");
}

/** Returns the canonical path under which a key is stored and sent. Calico calls it the default path. */
export function formatKey(key: Key): string {
  switch (key.type) {
    case "WorkloadEndpoint":
      return `/calico/v1/host/${key.hostname}/workload/${escape(key.orchestrator)}/${escape(key.workload)}/endpoint/${escape(key.endpoint)}`;
    case "HostEndpoint":
      return `/calico/v1/host/${key.hostname}/endpoint/${escape(key.endpoint)}`;
    case "Policy":
      return `/calico/v1/policy/${key.kind}/${key.namespace}/${key.name}`;
    case "Tier":
      return `/calico/v1/policy/tier/${key.name}/metadata`;
    case "ProfileRules":
      return `/calico/v1/policy/profile/${escape(key.name)}/rules`;
    case "ProfileLabels":
      return `/calico/v1/policy/profile/${escape(key.name)}/labels`;
    case "NetworkSet":
      return `/calico/v1/netset/${escape(key.name)}`;
    case "IPPool":
      return `/calico/v1/ipam/v${familyOf(key.cidr)}/pool/${cidrSegment(key.cidr)}`;
    case "Block":
      return `/calico/ipam/v2/assignment/ipv${familyOf(key.cidr)}/block/${cidrSegment(key.cidr)}`;
    case "BlockAffinity":
      return `/calico/ipam/v2/${key.affinityType}/${key.host}/ipv${familyOf(key.cidr)}/block/${cidrSegment(key.cidr)}`;
    case "HostConfig":
      return `/calico/v1/host/${key.hostname}/config/${key.name}`;
    case "GlobalConfig":
      return `/calico/v1/config/${key.name}`;
    case "ReadyFlag":
      return "/calico/v1/Ready";
    case "Wireguard":
      return `/calico/v1/host/${key.hostname}/wireguard`;
    case "Resource": {
      const plural = RESOURCE_PLURALS[key.kind];
      const name = key.namespace === "" ? key.name : `${key.namespace}/${key.name}`;
      return `/calico/resources/v3/projectcalico.org/${plural}/${name}`;
    }
    case "ServiceAddress":
      return `/bulrush/v1/service-addresses/${cidrSegment(key.cidr)}`;
    case "PeerGroup":
      return `/bulrush/v1/peers/${key.name}`;
    case "Regrouping":
      return "/bulrush/v1/regrouping";
    case "Scope":
      return "/bulrush/v1/scope";
    case "ClusterCounts":
      return "/bulrush/v1/counts";
    default:
      return unreachable(key);
  }
}

function parseCidrSegment(segment: string, version: string): string | undefined {
  const dash = segment.lastIndexOf("-");
  if (dash <= 0) return undefined;
  const cidr = `${segment.slice(0, dash)}/${segment.slice(dash + 1)}`;
  return parseCidr(cidr)?.family === Number(version) ? cidr : undefined;
}

function parseHost(parts: readonly string[]): Key | undefined {
  const [hostname, category, a, b, c, d] = parts;
  if (hostname === undefined || hostname === "") return undefined;
  if (category === "workload" && parts.length === 6 && c === "endpoint") {
    return {
      type: "WorkloadEndpoint",
      hostname,
      orchestrator: unescape(a ?? ""),
      workload: unescape(b ?? ""),
      endpoint: unescape(d ?? ""),
    };
  }
  if (category === "endpoint" && parts.length === 3)
    return { type: "HostEndpoint", hostname, endpoint: unescape(a ?? "") };
  if (category === "config" && parts.length === 3) return { type: "HostConfig", hostname, name: a ?? "" };
  if (category === "wireguard" && parts.length === 2) return { type: "Wireguard", hostname };
  return undefined;
}

function parsePolicy(parts: readonly string[]): Key | undefined {
  const [kind, a, b] = parts;
  if (kind === "tier" && parts.length === 3 && b === "metadata") return { type: "Tier", name: a ?? "" };
  if (kind === "tier" && parts.length === 4 && b === "policy") return parseLegacyPolicy(parts[3] ?? "");
  if (kind === "profile" && parts.length === 3) {
    if (b === "rules") return { type: "ProfileRules", name: unescape(a ?? "") };
    if (b === "labels") return { type: "ProfileLabels", name: unescape(a ?? "") };
    return undefined;
  }
  const info = kind === undefined ? undefined : POLICY_KINDS[kind as PolicyKind];
  if (info === undefined || parts.length !== 3 || b === undefined || b === "") return undefined;
  const namespace = a ?? "";
  if (info.namespaced !== (namespace !== "")) return undefined;
  return { type: "Policy", kind: kind as PolicyKind, namespace, name: b };
}

/**
 * Parses a policy name from Typha before Calico 3.32, which encodes the kind in name prefixes. The caller must copy the
 * tier from the path to the value (see {@link legacyTierOf}).
 */
function parseLegacyPolicy(escaped: string): Key | undefined {
  const full = unescape(escaped);
  const slash = full.indexOf("/");
  const namespace = slash < 0 ? "" : full.slice(0, slash);
  let name = slash < 0 ? full : full.slice(slash + 1);
  const staged = name.startsWith("staged:");
  if (staged) name = name.slice("staged:".length);
  let kind: PolicyKind;
  if (namespace === "") {
    // ClusterNetworkPolicy has no staged variant, so in a staged policy "kcnp." is part of the name.
    if (!staged && name.startsWith("kcnp.")) {
      kind = "KubernetesClusterNetworkPolicy";
      name = name.slice("kcnp.".length);
    } else kind = staged ? "StagedGlobalNetworkPolicy" : "GlobalNetworkPolicy";
  } else if (name.startsWith("knp.default.")) {
    kind = staged ? "StagedKubernetesNetworkPolicy" : "KubernetesNetworkPolicy";
    name = name.slice("knp.default.".length);
  } else kind = staged ? "StagedNetworkPolicy" : "NetworkPolicy";
  return name === "" ? undefined : { type: "Policy", kind, namespace, name };
}

/** Returns the tier in a legacy policy path, or undefined for any other path. */
export function legacyTierOf(path: string): string | undefined {
  return /^\/?calico\/v1\/policy\/tier\/([^/]+)\/policy\/[^/]+$/.exec(path)?.[1];
}

function parseResource(parts: readonly string[]): Key | undefined {
  const kind = RESOURCE_KINDS.get(parts[0] ?? "");
  if (kind === undefined) return undefined;
  if (parts.length === 2) return { type: "Resource", kind, namespace: "", name: parts[1] ?? "" };
  if (parts.length === 3) return { type: "Resource", kind, namespace: parts[1] ?? "", name: parts[2] ?? "" };
  return undefined;
}

const SCOPED_SINGLETONS: readonly Key[] = [{ type: "Regrouping" }, { type: "Scope" }, { type: "ClusterCounts" }];

/** Parses the path of a key that Calico does not have. */
function parseExtension(path: string): Key | undefined {
  const cidr = /^\/bulrush\/v1\/service-addresses\/([\d.]+-32|[\da-f:]+-128)$/.exec(path)?.[1]?.replace("-", "/");
  if (cidr !== undefined) return parseCidr(cidr) && { type: "ServiceAddress", cidr };
  const name = /^\/bulrush\/v1\/peers\/([\w.-]+)$/.exec(path)?.[1];
  return name === undefined ? SCOPED_SINGLETONS.find((key) => formatKey(key) === path) : { type: "PeerGroup", name };
}

/**
 * Parses a key path. Returns undefined for an unknown or malformed path. Only the namespace segment of a global policy
 * may be empty. As in Calico, the leading slash is optional except in v3 resource paths and the ready flag.
 */
export function parseKey(path: string): Key | undefined {
  if (path.startsWith("/bulrush/")) return parseExtension(path);
  // The only key path segment that may be empty is the namespace of a global policy.
  if (path.endsWith("/") || (path.indexOf("//") >= 0 && !/^\/?calico\/v1\/policy\/[A-Z][A-Za-z]+\/\/[^/]+$/.test(path)))
    return undefined;
  const absolute = path.startsWith("/");
  const parts = (absolute ? path.slice(1) : path).split("/");
  if (parts[0] !== "calico") return undefined;
  if (parts[1] === "resources") {
    if (!absolute || parts[2] !== "v3" || parts[3] !== "projectcalico.org") return undefined;
    return parseResource(parts.slice(4));
  }
  if (parts[1] === "ipam" && parts[2] === "v2") {
    const version = /^ipv([46])$/.exec(parts[parts.length - 3] ?? "")?.[1];
    if (version === undefined || parts[parts.length - 2] !== "block") return undefined;
    const cidr = parseCidrSegment(parts[parts.length - 1] ?? "", version);
    if (cidr === undefined) return undefined;
    if (parts[3] === "assignment" && parts.length === 7) return { type: "Block", cidr };
    if ((parts[3] === "host" || parts[3] === "virtual") && parts.length === 8)
      return { type: "BlockAffinity", affinityType: parts[3], host: parts[4] ?? "", cidr };
    return undefined;
  }
  if (parts[1] !== "v1") return undefined;
  const rest = parts.slice(3);
  switch (parts[2]) {
    case "host":
      return parseHost(rest);
    case "policy":
      return parsePolicy(rest);
    case "netset":
      return rest.length === 1 && rest[0] !== "" ? { type: "NetworkSet", name: unescape(rest[0] ?? "") } : undefined;
    case "ipam": {
      const version = /^v([46])$/.exec(rest[0] ?? "")?.[1];
      if (version === undefined || rest[1] !== "pool" || rest.length !== 3) return undefined;
      const cidr = parseCidrSegment(rest[2] ?? "", version);
      return cidr === undefined ? undefined : { type: "IPPool", cidr };
    }
    case "config":
      return rest.length === 1 && rest[0] !== "" ? { type: "GlobalConfig", name: rest[0] ?? "" } : undefined;
    case "Ready":
      return absolute && rest.length === 0 ? { type: "ReadyFlag" } : undefined;
    default:
      return undefined;
  }
}
