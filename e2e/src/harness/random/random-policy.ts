import type { LabelSelector, Port, Resource } from "@bulrush/model";
import { randomSpec, type Vocabulary } from "@bulrush/model/testing";
import type { Choices } from "@bulrush/testkit";
import { definedFields } from "./defined-fields.ts";
import {
  randomAccountSelector,
  randomLabelSelector,
  randomNamespaceSelector,
  randomSelector,
} from "./random-selector.ts";
import {
  CATCH_ALL_CIDRS,
  FIRST_SOURCE_PORT,
  GUARDED_LABEL,
  LAST_SOURCE_PORT,
  NAMESPACE_LABELS,
  NAMESPACES,
  NETS,
  POD_LABELS,
  PORT_NAMES,
  SERVICE_ACCOUNTS,
  SERVICES,
  UNUSED_PORT_NAME,
} from "./vocabulary.ts";

/** Tier names that random policies use. The last tier is never created, to test references to a missing tier. */
export const TIERS = ["first", "second", "third", "stray"] as const;
const ORDERS = [1, 2, 10, 10, 999.5, 1000, 1001] as const;
/** `order` values for random tiers. All sort after the tier of the test's fixed policies, which has order 0. */
const TIER_ORDERS = [undefined, 1, 5, 5, 500, 1_000_000, 2_000_000] as const;

export const CALICO_POLICY_KINDS = [
  "NetworkPolicy",
  "GlobalNetworkPolicy",
  "StagedNetworkPolicy",
  "StagedGlobalNetworkPolicy",
] as const;
export type CalicoPolicyKind = (typeof CALICO_POLICY_KINDS)[number];

function randomPorts(choices: Choices, numbers: readonly Port[]): Port[] {
  // Sometimes add more ports than fit in one match. Odd numbers cannot be merged into ranges.
  const more = Array.from({ length: choices.chance(0.15) ? 20 : 0 }, () => choices.between(30, 45) * 2 + 1);
  return [...choices.some(numbers, 1, 3), ...more, ...choices.some([...PORT_NAMES, UNUSED_PORT_NAME], 0, 2)];
}

function randomSourcePorts(choices: Choices): Port[] {
  const middle = (): number => choices.between(FIRST_SOURCE_PORT, LAST_SOURCE_PORT);
  return randomPorts(choices, [
    `${FIRST_SOURCE_PORT}:${middle()}`,
    `${middle()}:${LAST_SOURCE_PORT}`,
    80,
    "80:81",
    "1:65535",
  ]);
}

const CALICO_POLICIES: Vocabulary = {
  values: {
    tier: TIERS,
    order: ORDERS,
    stagedAction: ["Set"],
    action: ["Allow", "Allow", "Allow", "Deny", "Deny", "Pass", "Log"],
    type: [0, 8, 128, 129],
    selector: randomSelector,
    "spec.namespaceSelector": randomNamespaceSelector,
    namespaceSelector: (choices) =>
      choices.chance(0.2) ? "global()" : choices.chance(0.2) ? "all()" : randomNamespaceSelector(choices),
    serviceAccountSelector: randomAccountSelector,
    "serviceAccounts.selector": randomAccountSelector,
    "serviceAccounts.names": SERVICE_ACCOUNTS,
    "services.name": SERVICES,
    "services.namespace": NAMESPACES,
    nets(choices) {
      const family = choices.pick([4, 6] as const);
      return choices.some([...NETS[family], CATCH_ALL_CIDRS[family]], 1, choices.chance(0.2) ? 12 : 3);
    },
    notNets: (choices) => choices.some(NETS[choices.pick([4, 6] as const)], 1, 2),
    "source.ports": randomSourcePorts,
    ports: (choices) => randomPorts(choices, [80, 81, 8080, "80:81", "81:9000", "1:65535", 443]),
  },
  // The pods resolve no names.
  chances: { domains: 0, namespaceSelector: 0.2, "source.ports": 0.4 },
};

const namespaceSelector = (choices: Choices): LabelSelector => randomLabelSelector(choices, NAMESPACE_LABELS);

function unguardedNamespaces(choices: Choices): LabelSelector {
  const { matchExpressions = [], ...selector } = namespaceSelector(choices);
  return { ...selector, matchExpressions: [...matchExpressions, { key: GUARDED_LABEL, operator: "DoesNotExist" }] };
}

const ALL_NETS = [...NETS[4], ...NETS[6]];

const KUBERNETES_POLICIES: Vocabulary = {
  values: {
    priority: [0, 1, 1, 10, 1000],
    stagedAction: ["Set"],
    podSelector: (choices) => randomLabelSelector(choices, POD_LABELS),
    namespaceSelector,
    "subject.namespaces": unguardedNamespaces,
    "subject.pods.namespaceSelector": unguardedNamespaces,
    nets: ALL_NETS,
    cidr: (choices) => choices.pick(choices.chance(0.5) ? ALL_NETS : Object.values(CATCH_ALL_CIDRS)),
    ports: [80, 80, 81, 8080, ...PORT_NAMES],
    start: [1, 80, 81],
    end: [90],
    endPort: [80, 81, 9000],
  },
  // Only pods send and receive the probes, and they resolve no names.
  chances: { "subject.pods.namespaceSelector": 1, nodes: 0, domainNames: 0, except: 0.9 },
};

/** Generates a Calico policy of the given kind. */
export function randomCalicoPolicy(choices: Choices, kind: CalicoPolicyKind, name: string): Resource {
  return {
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name, ...(!kind.includes("Global") && { namespace: choices.pick(NAMESPACES) }) },
    spec: randomSpec(choices, kind, CALICO_POLICIES),
  };
}

/** Generates a Kubernetes NetworkPolicy, or a StagedKubernetesNetworkPolicy if `staged` is true. */
export function randomKubernetesPolicy(choices: Choices, name: string, staged: boolean): Resource {
  return {
    apiVersion: staged ? "projectcalico.org/v3" : "networking.k8s.io/v1",
    kind: staged ? "StagedKubernetesNetworkPolicy" : "NetworkPolicy",
    metadata: { name, namespace: choices.pick(NAMESPACES) },
    spec: randomSpec(choices, `${staged ? "Staged" : ""}KubernetesNetworkPolicy`, KUBERNETES_POLICIES),
  };
}

/** Generates a ClusterNetworkPolicy whose subject excludes the pods with fixed verdicts (guard.ts). */
export function randomClusterPolicy(choices: Choices, name: string): Resource {
  return {
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name },
    spec: randomSpec(choices, "KubernetesClusterNetworkPolicy", KUBERNETES_POLICIES),
  };
}

export function randomTier(choices: Choices, name: string): Resource {
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "Tier",
    metadata: { name },
    spec: definedFields({
      order: choices.pick(TIER_ORDERS),
      defaultAction: choices.maybe(0.7, () => choices.pick(["Pass", "Pass", "Deny"])),
    }),
  };
}
