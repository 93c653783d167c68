/** Calico policies, tiers, profiles and network sets. */
import {
  among,
  boolean,
  type Check,
  constraint,
  describe,
  enforceable,
  type Fields,
  type Infer,
  inspect,
  list,
  number,
  oneOf,
  openApi,
  record,
  refine,
  type Schema,
  strictObject,
  string,
  unique,
} from "../schema/builders.ts";
import {
  dnsLabel,
  dnsSubdomain,
  LABEL,
  labelKey,
  labelValue,
  matching,
  net,
  orEmpty,
  selector,
  SUBDOMAIN,
  v1Name,
} from "../schema/formats.ts";
import { domainPattern } from "../v1/domain-name.ts";
import { NAME_LABEL, NAMESPACE_LABEL, NAMESPACE_LABEL_PREFIX, SERVICE_ACCOUNT_LABEL_PREFIX } from "../v1/well-known.ts";
import { isObject, isPresent, type JsonObject } from "./json-object.ts";
import { BUILT_IN_TIERS } from "./policy-defaults.ts";
import type { Resource, ResourceOf, StringMap } from "./resource.ts";
import { keyword, ruleFieldsFor } from "./rule.ts";

const POLICY_NAME = `(?:${LABEL}\\.)?${LABEL}`;

/**
 * Creates a check for policy names.
 * @param alternatives Additional accepted patterns, each followed by `|`.
 */
function policyName(alternatives = ""): Check<string> {
  // Calico may store a policy of the default tier with a "default." prefix.
  const pattern = `^(?:${alternatives}(?:default\\.)?${POLICY_NAME})$`;
  return {
    ...matching("a name of lower-case letters, digits and -, with at most one dot", new RegExp(pattern), 253),
    openApi: { pattern },
  };
}

export const globalPolicyName = policyName();
/** Validates the name of a namespaced policy, including names of policies converted from Kubernetes or OpenStack. */
export const namespacedPolicyName = policyName(`(?:knp|ossg)\\.default\\.${SUBDOMAIN}|`);

const policyType = keyword("Ingress", "Egress");

const sharedFields = {
  tier: describe(
    "The tier that contains the policy.",
    string(orEmpty(v1Name), enforceable(orEmpty(dnsLabel)), openApi({ default: "default" })),
  ),
  order: describe("Position in the tier, lowest first. A policy without an order comes last.", number),
  selector: describe("The endpoints that the policy applies to. Default: all in its scope.", selector),
  serviceAccountSelector: describe("Selects endpoints by the labels of their service account.", selector),
  types: describe(
    "Directions that the policy applies to. Default: both in crd.projectcalico.org; in projectcalico.org, those that have rules, or Ingress.",
    list(policyType, enforceable(unique)),
  ),
  performanceHints: list(string(matching('"AssumeNeededOnEveryNode"', /^AssumeNeededOnEveryNode$/)), unique),
};

const namespacedFields = { ...sharedFields, ...ruleFieldsFor("namespaced") };

const globalFields = {
  ...sharedFields,
  ...ruleFieldsFor("global"),
  namespaceSelector: describe("Selects workloads by the labels of their namespace.", selector),
  doNotTrack: describe("Apply before connection tracking, on host endpoints.", boolean),
  preDNAT: describe("Apply before destination NAT, on host endpoints.", boolean),
  applyOnForward: describe("Also apply to traffic that the host forwards.", boolean),
};

const globalSpec = strictObject(globalFields);
export type GlobalNetworkPolicySpec = Infer<typeof globalSpec>;

const hostFlagChecks: Check<GlobalNetworkPolicySpec>[] = [
  constraint({
    message: "preDNAT and doNotTrack are mutually exclusive",
    field: "preDNAT",
    violated: (spec) => spec.preDNAT === true && spec.doNotTrack === true,
    cel: "!(has(self.preDNAT) && self.preDNAT && has(self.doNotTrack) && self.doNotTrack)",
  }),
  constraint({
    message: "domains is not allowed in a preDNAT or doNotTrack policy",
    violated: ({ preDNAT, doNotTrack, egress }) =>
      (preDNAT === true || doNotTrack === true) &&
      (egress ?? []).flatMap((rule, i) => (rule.destination?.domains ? [["egress", i, "destination", "domains"]] : [])),
    // Another rule keeps a preDNAT policy from having egress rules.
    cel: "!(has(self.doNotTrack) && self.doNotTrack && has(self.egress)) || self.egress.all(r, !has(r.destination) || !has(r.destination.domains))",
  }),
  enforceable(
    constraint({
      message: "preDNAT and doNotTrack need applyOnForward",
      field: "applyOnForward",
      violated: (spec) => (spec.preDNAT === true || spec.doNotTrack === true) && !spec.applyOnForward,
      cel: "!((has(self.preDNAT) && self.preDNAT) || (has(self.doNotTrack) && self.doNotTrack)) || (has(self.applyOnForward) && self.applyOnForward)",
    }),
  ),
  enforceable(
    constraint({
      message: "a preDNAT policy cannot apply to egress traffic",
      violated: ({ preDNAT, egress, types }) =>
        preDNAT === true && [
          ...(egress?.length ? [["egress"]] : []),
          ...(types?.some((type) => type.toLowerCase() === "egress") ? [["types"]] : []),
        ],
      cel: "!(has(self.preDNAT) && self.preDNAT) || ((!has(self.egress) || size(self.egress) == 0) && (!has(self.types) || !('Egress' in self.types)))",
    }),
  ),
];

/** The effect of enforcing a staged policy. Default: Set. */
export const stagedAction = oneOf("Set", "Delete", "Learn", "Ignore", "");

/** Policy fields that are set by defaulting, and are therefore allowed with `stagedAction: Delete`. */
const ALLOWED_WITH_DELETE = new Set(["tier", "types", "policyTypes"]);
const CEL_ZERO: StringMap = { string: "''", boolean: "false", number: "0.0" };

function isZero(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0;
  return isObject(value) ? Object.values(value).every(isZero) : !value;
}

function celIsZero(field: string, { type }: Schema): string {
  if (type === "array") return `size(${field}) == 0`;
  if (type === "object") return `!(has(${field}.matchLabels) || has(${field}.matchExpressions))`;
  return `${field} == ${CEL_ZERO[type]}`;
}

/** Requires a staged policy with `stagedAction: Delete` to leave `fields` empty. */
export function emptyOnDelete(fields: Fields): Check<JsonObject> {
  const content = Object.entries(fields).filter(([name]) => !ALLOWED_WITH_DELETE.has(name));
  const terms = content.map(([name, schema]) => `(!has(self.${name}) || ${celIsZero(`self.${name}`, schema)})`);
  return enforceable(
    constraint({
      message: "other fields must be empty when stagedAction is Delete",
      violated: (spec) =>
        spec["stagedAction"] === "Delete" && content.filter(([name]) => !isZero(spec[name])).map(([name]) => [name]),
      cel: `!has(self.stagedAction) || self.stagedAction != 'Delete' || (${terms.join(" && ")})`,
    }),
  );
}

export const networkPolicySpec = strictObject(namespacedFields);
export const globalNetworkPolicySpec = refine(globalSpec, ...hostFlagChecks);
export const stagedNetworkPolicySpec = strictObject(
  { ...namespacedFields, stagedAction },
  emptyOnDelete(namespacedFields),
);
export const stagedGlobalNetworkPolicySpec = strictObject(
  { ...globalFields, stagedAction },
  ...hostFlagChecks,
  emptyOnDelete(globalFields),
);
export type NetworkPolicySpec = Infer<typeof networkPolicySpec>;
/** The fields that any of the four kinds has. */
export type CalicoPolicySpec = NetworkPolicySpec &
  GlobalNetworkPolicySpec &
  Infer<typeof stagedNetworkPolicySpec> &
  Infer<typeof stagedGlobalNetworkPolicySpec>;
export type NetworkPolicyResource = ResourceOf<NetworkPolicySpec>;
export type GlobalNetworkPolicyResource = ResourceOf<GlobalNetworkPolicySpec>;

/** A tier's name is a DNS label. A longer name is invalid. */
export const tierName: Check<string> = { ...dnsLabel, openApi: { pattern: `^${LABEL}$`, maxLength: 63 } };

export const tierSpec = strictObject({
  order: describe("Position among the tiers, lowest first. Default: 1,000,000.", number),
  defaultAction: describe(
    "The action when a policy in the tier selects the endpoint but no rule allows, denies or passes. Default: Deny.",
    // Calico treats every tier default action other than Pass as Deny.
    refine(oneOf("Deny", "Pass", "Allow", "Log"), enforceable(among("Deny", "Pass"))),
  ),
});
export type TierSpec = Infer<typeof tierSpec>;

export const builtInTierChecks = Object.entries(BUILT_IN_TIERS).map(([name, fixed]) =>
  enforceable(
    constraint<ResourceOf<TierSpec>>({
      message: `tier ${name} must have order ${fixed.order} and default action ${fixed.defaultAction}`,
      violated: ({ metadata, spec }) =>
        metadata.name === name &&
        (["order", "defaultAction"] as const)
          .filter((field) => isPresent(spec?.[field]) && spec[field] !== fixed[field])
          .map((field) => ["spec", field]),
      cel: `self.metadata.name != '${name}' || !has(self.spec) || ((!has(self.spec.order) || self.spec.order == ${fixed.order}.0) && (!has(self.spec.defaultAction) || self.spec.defaultAction == '${fixed.defaultAction}'))`,
    }),
  ),
);

/**
 * Validates a profile's `labelsToApply`. The `pcns.` and `pcsa.` prefixes do not count toward the key length, and the
 * name label may hold a DNS subdomain.
 */
const inheritedLabelSyntax = inspect<StringMap>((labels, report) => {
  for (const [key, value] of Object.entries(labels)) {
    const prefix = [NAMESPACE_LABEL_PREFIX, SERVICE_ACCOUNT_LABEL_PREFIX].find((text) => key.startsWith(text)) ?? "";
    const name = key.slice(prefix.length);
    const valueFormat = prefix !== "" && name === NAME_LABEL ? dnsSubdomain : labelValue;
    if (!labelKey.test(name)) report(`Expected ${labelKey.expects}`, key);
    else if (!valueFormat.test(value)) report(`Expected ${valueFormat.expects}`, key);
  }
});

export const profileSpec = strictObject({
  ...ruleFieldsFor("profile"),
  labelsToApply: refine(record(string()), enforceable(inheritedLabelSyntax)),
});
export type ProfileSpec = Infer<typeof profileSpec>;
export type ProfileResource = ResourceOf<ProfileSpec>;

const networkSetFields = {
  nets: describe("The members of the set.", list(string(net))),
  allowedEgressDomains: describe(
    "Domain names that an egress Allow rule matches if its destination selects the set. Other rules ignore them.",
    list(string(domainPattern)),
  ),
};

export const legacyNetworkSetSpec = strictObject(networkSetFields);

export const networkSetSpec = strictObject({
  ...networkSetFields,
  // Writers that use server-side apply can each own some entries. Only the API server refuses a duplicate.
  nets: refine(networkSetFields.nets, openApi({ "x-kubernetes-list-type": "set" })),
});
export type NetworkSetSpec = Infer<typeof networkSetSpec>;

export const noNamespaceLabel = enforceable(
  constraint<Resource>({
    message: "This label is reserved",
    violated: ({ metadata }) =>
      isPresent(metadata.labels?.[NAMESPACE_LABEL]) && [["metadata", "labels", NAMESPACE_LABEL]],
  }),
);
