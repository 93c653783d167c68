/** NetworkPolicy of networking.k8s.io and the cluster-scoped policies of policy.networking.k8s.io. */
import { type Cidr, containsCidr, parseCidr } from "@bulrush/ip";
import {
  type Check,
  constraint,
  describe,
  enforceable,
  expect,
  type Fields,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  maxItems,
  object,
  oneOf,
  record,
  refine,
  required,
  strictObject,
  string,
  unique,
} from "../schema/builders.ts";
import {
  cidr,
  exactlyOne,
  kubernetesProtocol,
  labelKey,
  labelValue,
  maxLength,
  net,
  portName,
  portNumber,
} from "../schema/formats.ts";
import { kubernetesDomainPattern } from "../v1/domain-name.ts";
import { parsePort } from "../v1/protocol.ts";
import { isPresent } from "./json-object.ts";
import { emptyOnDelete, stagedAction } from "./policy.ts";

const requirement = strictObject(
  {
    key: required(string(labelKey)),
    operator: required(oneOf("In", "NotIn", "Exists", "DoesNotExist")),
    values: list(string(labelValue)),
  },
  inspect(({ operator, values }, report) => {
    const takesValues = operator === "In" || operator === "NotIn";
    if (takesValues !== Boolean(values?.length))
      report(takesValues ? "Must not be empty for this operator" : "Must be empty for this operator", "values");
  }),
);

const labelSelector = strictObject({
  matchLabels: record(string(labelValue), string(labelKey)),
  matchExpressions: list(requirement),
});
/**
 * A Kubernetes label selector. An empty selector matches everything; the meaning of an absent selector depends on the
 * field.
 */
export type LabelSelector = Infer<typeof labelSelector>;

const policyPort = strictObject(
  {
    protocol: describe("The protocol to match. Default: TCP.", kubernetesProtocol),
    /** The port number or name to match. If it is absent, all ports match. */
    port: intOrString(
      expect("a port from 1 to 65535 or a port name", (port) =>
        typeof port === "string" ? portName.test(port) : parsePort(port) !== undefined,
      ),
    ),
    endPort: portNumber,
  },
  constraint({
    message: "endPort requires a numeric port that is at most endPort",
    field: "endPort",
    violated: ({ port, endPort }) => isPresent(endPort) && (typeof port !== "number" || port > endPort),
  }),
);
export type KubernetesPolicyPort = Infer<typeof policyPort>;

type IpBlock = { readonly cidr: string; readonly except?: readonly string[] };

/** Reports each `except` entry for which `isWrong` holds. */
function exceptions(isWrong: (block: Cidr, except: Cidr) => boolean): Check<IpBlock> {
  return inspect<IpBlock>((block, report) => {
    const outer = parseCidr(block.cidr);
    for (const [index, text] of block.except?.entries() ?? []) {
      const inner = parseCidr(text);
      if (outer && inner && isWrong(outer, inner))
        report(`Expected a strict subnet of ${block.cidr}, found "${text}"`, "except", index);
    }
  });
}

const ipBlock = strictObject(
  { cidr: required(string(cidr)), except: list(string(cidr)) },
  exceptions((block, except) => !containsCidr(block, except) && !containsCidr(except, block)),
  // An API server admits an exception that covers its block if it is IPv4-mapped, because its prefix looks longer.
  enforceable(exceptions((block, except) => containsCidr(except, block))),
);

const policyPeer = strictObject(
  { podSelector: labelSelector, namespaceSelector: labelSelector, ipBlock },
  constraint({
    message: "A peer must have either an ipBlock or selectors, but not both",
    violated: (peer) => isPresent(peer.podSelector ?? peer.namespaceSelector) === isPresent(peer.ipBlock),
  }),
);
/** Without a `namespaceSelector`, `podSelector` applies in the policy's own namespace. */
export type KubernetesPolicyPeer = Infer<typeof policyPeer>;

const policyFields = {
  podSelector: labelSelector,
  policyTypes: describe(
    "The directions that the policy applies to. Default: Ingress, plus Egress if there are egress rules.",
    list(oneOf("Ingress", "Egress")),
  ),
  ingress: list(strictObject({ from: list(policyPeer), ports: list(policyPort) })),
  egress: list(strictObject({ to: list(policyPeer), ports: list(policyPort) })),
};

export const kubernetesNetworkPolicySpec = strictObject(policyFields);

export const stagedKubernetesNetworkPolicySpec = strictObject(
  { ...policyFields, policyTypes: refine(policyFields.policyTypes, enforceable(unique)), stagedAction },
  emptyOnDelete(policyFields),
);
/** The fields that either kind has. */
export type KubernetesNetworkPolicySpec = Infer<typeof kubernetesNetworkPolicySpec> &
  Infer<typeof stagedKubernetesNetworkPolicySpec>;

const rangeFields = { start: required(portNumber), end: required(portNumber) };
const ascending = constraint<{ readonly start: number; readonly end: number }>({
  message: "start must not be greater than end",
  violated: ({ start, end }) => start > end,
  cel: "self.start <= self.end",
});
const portRange = strictObject(rangeFields, ascending);

const transport = strictObject({
  destinationPort: strictObject(
    { number: portNumber, range: portRange },
    exactlyOne("expected either number or range", "has(self.number) != has(self.range)"),
  ),
});

const clusterProtocol = strictObject(
  { tcp: transport, udp: transport, sctp: transport, destinationNamedPort: string(portName) },
  exactlyOne("Must specify exactly one of tcp, udp, sctp, destinationNamedPort"),
);
export type ClusterPolicyProtocol = Infer<typeof clusterProtocol>;

const workloads = {
  namespaces: labelSelector,
  pods: strictObject({ namespaceSelector: labelSelector, podSelector: labelSelector }),
};

const subject = strictObject(
  workloads,
  constraint({
    message: "expected either namespaces or pods",
    violated: ({ namespaces, pods }) => isPresent(namespaces) === isPresent(pods),
    cel: "has(self.namespaces) != has(self.pods)",
  }),
);
export type ClusterPolicySubject = Infer<typeof subject>;

/** Rejects an empty list of peers or networks, which would convert to a rule that matches all traffic. */
const hasEntries = expect<readonly unknown[]>("at least one entry", (items) => items.length > 0, { minItems: 1 });

/**
 * Returns the schema of a ClusterNetworkPolicy peer. Unknown peer types are blocking errors.
 */
// oxlint-disable-next-line bulrush/declared-return-type -- The peer types are derived from this schema.
function clusterPeer<F extends Fields>(kinds: F) {
  const supported = inspect<object>((peer, report) => {
    for (const kind of Object.keys(peer))
      if (!Object.hasOwn(kinds, kind)) report(`Peers of kind "${kind}" are not supported`, kind);
  });
  return object(kinds, supported, exactlyOne("Must specify exactly one peer type"));
}

const ingressPeer = clusterPeer(workloads);
const egressPeer = clusterPeer({
  ...workloads,
  nodes: labelSelector,
  networks: list(string(net, enforceable(cidr)), hasEntries, maxItems(100)),
  domainNames: list(string(kubernetesDomainPattern), hasEntries, maxItems(25)),
});
export type ClusterPolicyPeer = Infer<typeof egressPeer> & Infer<typeof ingressPeer>;

/**
 * Rejects domain names in a rule with another action. Nothing obliges a pod to look a name up, so a name cannot deny.
 */
function domainNamesOnlyIn(
  allowing: "Accept" | "Allow",
): Check<{ readonly action: string; readonly to: readonly ClusterPolicyPeer[] }> {
  return constraint({
    message: `domainNames peers are supported only in ${allowing} rules`,
    violated: ({ action, to }) =>
      action !== allowing && to.flatMap((peer, i) => (isPresent(peer.domainNames) ? [["to", i, "domainNames"]] : [])),
  });
}

const clusterRuleFields = {
  name: string(maxLength(100)),
  action: required(oneOf("Accept", "Deny", "Pass")),
  protocols: list(clusterProtocol, maxItems(100)),
};
const ingressPeers = required(list(ingressPeer, hasEntries, maxItems(100)));
const egressPeers = required(list(egressPeer, hasEntries, maxItems(100)));
const ingressRule = strictObject({ ...clusterRuleFields, from: ingressPeers });
const egressRule = strictObject({ ...clusterRuleFields, to: egressPeers }, domainNamesOnlyIn("Accept"));

/** An ingress or egress rule of a ClusterNetworkPolicy. */
export type ClusterPolicyRule = Partial<Infer<typeof ingressRule> & Infer<typeof egressRule>>;

export const clusterNetworkPolicySpec = strictObject({
  tier: required(oneOf("Admin", "Baseline")),
  /** The policy's position in its tier, lowest first. */
  priority: required(integer(0, 1000)),
  subject: required(subject),
  ingress: list(ingressRule, maxItems(100)),
  egress: list(egressRule, maxItems(100)),
});
export type ClusterNetworkPolicySpec = Infer<typeof clusterNetworkPolicySpec>;

const adminPort = strictObject(
  {
    portNumber: strictObject({ protocol: kubernetesProtocol, port: required(portNumber) }),
    portRange: strictObject({ protocol: kubernetesProtocol, ...rangeFields }, ascending),
    namedPort: string(portName),
  },
  exactlyOne("Must specify exactly one of portNumber, portRange, namedPort"),
);
export type AdminPolicyPort = Infer<typeof adminPort>;

/** Returns the fields that AdminNetworkPolicy and BaselineAdminNetworkPolicy share. Their rules differ in actions. */
// oxlint-disable-next-line bulrush/declared-return-type -- The spec types are derived from these schemas.
function adminPolicyFields(...actions: ("Allow" | "Deny" | "Pass")[]) {
  const rule = {
    name: clusterRuleFields.name,
    action: required(oneOf(...actions)),
    ports: list(adminPort, hasEntries, maxItems(100)),
  };
  return {
    subject: required(subject),
    ingress: list(strictObject({ ...rule, from: ingressPeers }), maxItems(100)),
    egress: list(strictObject({ ...rule, to: egressPeers }, domainNamesOnlyIn("Allow")), maxItems(100)),
  };
}

export const adminNetworkPolicySpec = strictObject({
  priority: required(integer(0, 1000)),
  ...adminPolicyFields("Allow", "Deny", "Pass"),
});

export const baselineAdminNetworkPolicySpec = strictObject(adminPolicyFields("Allow", "Deny"));
/** The fields that either kind has. */
export type AdminNetworkPolicySpec = Infer<typeof adminNetworkPolicySpec> &
  Infer<typeof baselineAdminNetworkPolicySpec>;

export const baselinePolicyName = enforceable(expect<string>('the name "default"', (name) => name === "default"));
