import { createHash } from "node:crypto";
import type { Direction, PolicyKind } from "@bulrush/model";
import { memoize } from "@bulrush/base";
import type { PolicyID } from "@bulrush/proto";

/**
 * Maximum chain name length: the kernel's 255 bytes minus "mangle-", the longest prefix that is added to chain names.
 */
const MAX_CHAIN_NAME = 248;

/**
 * Maximum length of an IP set's base name. It matches ipset's limit, for compatibility with existing tools. A suffix
 * such as `-net` makes the name in the kernel longer.
 */
const MAX_SET_NAME = 31;

/** Matches the characters that nft accepts in an unquoted identifier after the first letter. */
const BARE_WORD = /^[A-Za-z0-9/_.-]+$/;

/** Calico's abbreviations of policy kinds, used in chain names and log prefixes. */
export const SHORT_KINDS: Readonly<Record<PolicyKind, string>> = {
  NetworkPolicy: "np",
  GlobalNetworkPolicy: "gnp",
  KubernetesNetworkPolicy: "knp",
  KubernetesClusterNetworkPolicy: "kcnp",
  KubernetesAdminNetworkPolicy: "kanp",
  KubernetesBaselineAdminNetworkPolicy: "kbanp",
  StagedNetworkPolicy: "snp",
  StagedGlobalNetworkPolicy: "sgnp",
  StagedKubernetesNetworkPolicy: "sknp",
};

/**
 * Joins `prefix` and `suffix` into a name of at most `limit` characters. The suffix is replaced by `_` and its
 * truncated hash if it is empty, too long, not a valid nft identifier, or could be mistaken for such a hash.
 */
export function boundedName(prefix: string, suffix: string, limit: number = MAX_CHAIN_NAME): string {
  const maxSuffixLength = limit - prefix.length;
  const readable = suffix !== "" && suffix.length <= maxSuffixLength && BARE_WORD.test(suffix);
  if (readable && !(suffix.startsWith("_") && suffix.length === maxSuffixLength)) return prefix + suffix;
  const hash = createHash("sha256").update(suffix).digest("base64url");
  return `${prefix}_${hash}`.slice(0, limit);
}

/** Returns 16 hexadecimal digits, which is too many for a tenant to find a text with the hash of another's. */
export function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}

/** Formats a policy ID as a unique string, such as "np/default/allow-dns" or "gnp/base". */
// The endpoints of a batch share their ID objects, so each is formatted once instead of once per endpoint.
export const shortPolicyId: (id: PolicyID) => string = memoize(4096, ({ kind, namespace, name }: PolicyID) =>
  (namespace === "" ? [SHORT_KINDS[kind], name] : [SHORT_KINDS[kind], namespace, name]).join("/"),
);

export const DIRECTIONS: readonly Direction[] = ["ingress", "egress"];

export function policyChain(direction: Direction, id: PolicyID): string {
  return boundedName(direction === "ingress" ? "cali-pi-" : "cali-po-", shortPolicyId(id));
}

export function profileChain(direction: Direction, profile: string): string {
  return boundedName(direction === "ingress" ? "cali-pri-" : "cali-pro-", profile);
}

/** Returns "policy ID" or "profile NAME" for the full name of a policy or profile chain, and otherwise `undefined`. */
export function ownerOfChain(name: string): string | undefined {
  const [, kind, id] = /^[a-z]+-cali-(pr?)[io]-(.+)$/.exec(name) ?? [];
  return id === undefined ? undefined : `${kind === "p" ? "policy" : "profile"} ${id}`;
}

/**
 * Endpoint chain name prefixes for workloads, host endpoints, and traffic forwarded through host endpoints. The last two
 * occur only in the recheck's layers, which have all kinds of host policy side by side.
 */
const ENDPOINT_PREFIX = {
  workload: { ingress: "cali-tw-", egress: "cali-fw-" },
  host: { ingress: "cali-fh-", egress: "cali-th-" },
  forward: { ingress: "cali-fhfw-", egress: "cali-thfw-" },
  untracked: { ingress: "cali-fhut-", egress: "cali-thut-" },
  "pre-dnat": { ingress: "cali-fhpd-", egress: "cali-thpd-" },
} as const;

export function endpointChain(kind: keyof typeof ENDPOINT_PREFIX, direction: Direction, interfaceName: string): string {
  return boundedName(ENDPOINT_PREFIX[kind][direction], interfaceName);
}

/** Returns true for the full name of a chain that applies the ordinary policy of a workload or a host endpoint. */
export function isEndpointChain(name: string): boolean {
  return /^[a-z]+-cali-[tf][wh]-/.test(name);
}

/** Returns the name of a workload's packet rate limit chain for one direction. */
export function packetRateChain(direction: Direction, interfaceName: string): string {
  return boundedName(direction === "ingress" ? "cali-tr-" : "cali-fr-", interfaceName);
}

/** Returns the name of a workload's connection limit chain for one direction. */
export function connectionLimitChain(direction: Direction, interfaceName: string): string {
  return boundedName(direction === "ingress" ? "cali-tl-" : "cali-fl-", interfaceName);
}

/** Returns the kernel set name for an IP set ID: "s:5y5I..." becomes `cali40s-5y5I...`, or `cali60s-...` for IPv6. */
export function setName(family: 4 | 6, id: string): string {
  const readable = id.replaceAll(":", "-");
  const prefix = family === 4 ? "cali40" : "cali60";
  if (!BARE_WORD.test(readable)) return boundedName(prefix, id, MAX_SET_NAME);
  return `${prefix}${readable}`.slice(0, MAX_SET_NAME);
}

/** Returns true for a result of {@link setName} whose ID has a kind, as those of selectors and Services have. */
export function isSetName(name: string): boolean {
  return /^cali[46]0\w+-\w/.test(name);
}

/** Returns the name of the interval set that stores an IP set's CIDRs. */
export function netSetName(family: 4 | 6, id: string): string {
  return `${setName(family, id)}-net`;
}
