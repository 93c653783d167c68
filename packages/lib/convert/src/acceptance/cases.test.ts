/** Runs the table-driven conversion cases in testdata/acceptance. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  type KubernetesNodeResource,
  type LabelSelector,
  type NetworkSet,
  parseKey,
  plainValue,
  type PodResource,
  type Policy,
  type Resource,
  type WorkloadEndpointResource,
} from "@bulrush/model";
import { namespaceSelectorText, podSelectorText } from "../kubernetes/label-selector.ts";
import { type KubernetesPort, mergePorts } from "../kubernetes/expand-rule.ts";
import { convertKubernetesNode } from "../kubernetes/node.ts";
import { isVisiblePod } from "../kubernetes/pod.ts";
import { parseProfileName } from "../kubernetes/profile.ts";
import {
  formatWorkloadName,
  parseWorkloadName,
  workloadInterfaceName,
  type WorkloadName,
} from "../kubernetes/workload-name.ts";
import { convertResources } from "../store/convert-resources.ts";
import type { TrackedChange } from "../store/key-tracker.ts";
import { valuesByPath, applyState, toV3, createTracker } from "../testing/harness.ts";

interface TestCase {
  readonly title: string;
  readonly call: string;
  readonly input: unknown;
  /** The expected result, with null for undefined. For an object, only the listed fields are compared. */
  readonly want?: unknown;
  /** A substring of the expected error message, if the call must throw. */
  readonly error?: string;
}

type Call = (input: never) => unknown;

function loadCases(file: string): readonly TestCase[] {
  const path = join(import.meta.dirname, "..", "..", "testdata", "acceptance", file);
  return JSON.parse(readFileSync(path, "utf8")) as readonly TestCase[];
}

/** Returns the updated values by key path. Deletions are null, as in the JSON test cases. */
function kvsOf(change: Pick<TrackedChange, "updates">): Record<string, unknown> {
  return Object.fromEntries(Object.entries(valuesByPath(change)).map(([path, value]) => [path, value ?? null]));
}

const NAMES: Readonly<Record<string, Call>> = {
  interfaceName: ([namespace, pod, prefixes]: readonly [string, string, string?]) =>
    workloadInterfaceName(namespace, pod, prefixes),
  formatWorkloadName: (input: WorkloadName) => formatWorkloadName(input),
  parseWorkloadName,
  parseProfileName,
  parseKey,
};

interface PodInput {
  readonly annotations?: Readonly<Record<string, string>>;
  readonly metadata?: object;
  readonly status?: object;
  readonly ports?: readonly object[];
  readonly account?: string;
}

function podOf({ annotations = {}, metadata = {}, status = {}, ports = [], account = "sa" }: PodInput): PodResource {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "cart-0", namespace: "default", annotations, ...metadata },
    spec: { nodeName: "node-1", serviceAccountName: account, containers: [{ ports }] },
    status,
  } as PodResource;
}

/** Converts a pod to its v3 WorkloadEndpoint. Throws if the pod is invalid. */
function endpointOf(input: PodInput) {
  const { resource, issues } = toV3<WorkloadEndpointResource>(podOf(input));
  if (resource?.spec === undefined) throw new Error(JSON.stringify(issues));
  return { metadata: resource.metadata, spec: resource.spec };
}

/** Converts a pod to its v1 endpoint value. Returns null if the pod has no v1 endpoint. */
function v1Of(input: PodInput): Record<string, unknown> | null {
  const update = convertResources([podOf(input)]).updates.find(({ key }) => key.type === "WorkloadEndpoint");
  return update?.value ? (plainValue(update.value) as Record<string, unknown>) : null;
}

const ADDRESS = { status: { podIP: "192.168.0.1" } };
const ACCOUNT = "projectcalico.org/serviceaccount";

const PODS: Readonly<Record<string, Call>> = {
  networks: (input: PodInput) => endpointOf(input).spec.ipNetworks,
  isVisible: (input: PodInput) => isVisiblePod(podOf(input)),
  isInV1: (input: PodInput) => v1Of(input) !== null,
  ports: (input: PodInput) => ({
    v3: endpointOf(input).spec.ports ?? null,
    v1: v1Of({ ...ADDRESS, ...input })?.["ports"] ?? null,
  }),
  spoofed: (input: PodInput) => endpointOf(input).spec.allowSpoofedSourcePrefixes,
  accountLabel: (input: PodInput) => ({
    v3: endpointOf(input).metadata.labels?.[ACCOUNT] ?? null,
    v1: (v1Of({ ...ADDRESS, ...input })?.["labels"] as Record<string, string> | undefined)?.[ACCOUNT],
  }),
  qos: (input: Readonly<Record<string, string>>) => {
    const annotations = Object.fromEntries(
      Object.entries(input).map(([name, text]) => [`qos.projectcalico.org/${name}`, text]),
    );
    return endpointOf({ annotations }).spec.qosControls;
  },
};

/** Removes empty `source` and `destination` objects from policy rules. */
function withoutEmptyEntities(rules: unknown): unknown {
  if (!Array.isArray(rules)) return rules;
  return rules.map((rule: object) =>
    Object.fromEntries(Object.entries(rule).filter(([, side]) => JSON.stringify(side) !== "{}")),
  );
}

/** Flattens a converted policy into the shape that the test cases expect. */
function summarizePolicy(resource: Resource | undefined, issues: readonly { readonly severity: string }[]): unknown {
  if (resource === undefined) return undefined;
  const errors = issues.filter(({ severity }) => severity === "error").length;
  const spec = resource.spec as Readonly<Record<string, unknown>>;
  const rules = { ingress: withoutEmptyEntities(spec["ingress"]), egress: withoutEmptyEntities(spec["egress"]) };
  return { name: resource.metadata.name, errors, ...spec, ...rules };
}

const KUBERNETES_POLICIES: Readonly<Record<string, Call>> = {
  podSelector: (input: LabelSelector | null) => podSelectorText(input),
  namespaceSelector: (input: LabelSelector | null) => namespaceSelectorText(input),
  mergePorts: (input: readonly KubernetesPort[]) => mergePorts(input),
  policy: (spec: object) => {
    const metadata = { name: "web.ingress", namespace: "default" };
    const { resource, issues } = toV3({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata,
      spec,
    });
    return summarizePolicy(resource, issues);
  },
  clusterPolicy: (spec: object) => {
    const { resource, issues } = toV3({
      apiVersion: "policy.networking.k8s.io/v1alpha2",
      kind: "ClusterNetworkPolicy",
      metadata: { name: "cnp" },
      spec: { tier: "Admin", priority: 10, subject: { namespaces: {} }, ...spec },
    });
    return summarizePolicy(resource, issues);
  },
};

function policyOf(namespace: string, spec: object): Policy {
  const kind = namespace === "" ? "GlobalNetworkPolicy" : "NetworkPolicy";
  const [output] = applyState(createTracker(kind), kind, "p", { namespace, spec }).updates;
  assert.ok(output?.value);
  return output.value as Policy;
}

const SELECTORS: Readonly<Record<string, Call>> = {
  appliesTo: ({ namespace = "", ...spec }: { readonly namespace?: string }) => policyOf(namespace, spec).selector,
  source: ({ namespace = "", source }: { readonly namespace?: string; readonly source: object }) =>
    policyOf(namespace, { ingress: [{ action: "Allow", source }] }).inbound_rules[0]?.src_selector ?? "",
  nets: (nets: readonly string[]) => {
    const [output] = applyState(createTracker("GlobalNetworkSet"), "GlobalNetworkSet", "s", { spec: { nets } }).updates;
    return (output?.value as NetworkSet | undefined)?.nets;
  },
};

const CLUSTER = { clusterGUID: "g", clusterType: "k8s", calicoVersion: "v", variant: "x", datastoreReady: true };
const POOL = { cidr: "10.0.0.0/16" };

const PROCESSORS: Readonly<Record<string, Call>> = {
  parameter: ([field, value]: readonly [string, unknown]) => {
    const result = applyState(createTracker("FelixConfiguration"), "FelixConfiguration", "default", {
      spec: { [field]: value },
    });
    return Object.values(kvsOf(result))[0];
  },
  clusterInformation: (name: string) =>
    Object.keys(
      kvsOf(applyState(createTracker("ClusterInformation"), "ClusterInformation", name, { spec: CLUSTER })),
    ).sort(),
  annotations: (steps: readonly Readonly<Record<string, string>>[]) => {
    const keyTracker = createTracker("FelixConfiguration");
    return steps.map((annotations) =>
      kvsOf(applyState(keyTracker, "FelixConfiguration", "default", { annotations, spec: {} })),
    );
  },
  podNetworks: (steps: readonly (readonly string[])[]) => {
    const keyTracker = createTracker("Node", true);
    return steps.map((podCIDRs) => {
      const blocks = applyState(keyTracker, "Node", "n", { spec: {}, status: { podCIDRs } }).updates.flatMap(
        ({ key, value }) =>
          key.type === "Block" ? [[key.cidr, (value as { affinity: string } | undefined)?.affinity ?? null]] : [],
      );
      return Object.fromEntries(blocks) as unknown;
    });
  },
  pools: (steps: readonly string[]) => {
    const keyTracker = createTracker("IPPool");
    return steps.map((step) => {
      const result = applyState(
        keyTracker,
        "IPPool",
        step.slice(1),
        step.startsWith("+") ? { spec: POOL, revision: step.slice(1) } : undefined,
      );
      return result.updates.map(({ revision }) => revision);
    });
  },
  tunnelAddress: (podCIDR: string) => {
    const node: KubernetesNodeResource = { apiVersion: "v1", kind: "Node", metadata: { name: "n" }, spec: { podCIDR } };
    return convertKubernetesNode(node, { usePodCIDR: true }).resource.spec?.bgp?.ipv4IPIPTunnelAddr;
  },
};

const FILES: readonly (readonly [file: string, calls: Readonly<Record<string, Call>>])[] = [
  ["names.json", NAMES],
  ["pods.json", PODS],
  ["kubernetes-policies.json", KUBERNETES_POLICIES],
  ["selectors.json", SELECTORS],
  ["processors.json", PROCESSORS],
];

/** Returns `actual` with only the fields that `expected` has. Non-objects are returned unchanged. */
function pickExpectedFields(actual: unknown, expected: unknown): unknown {
  const isPlain = (value: unknown): value is Record<string, unknown> =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  if (!isPlain(actual) || !isPlain(expected)) return actual;
  return Object.fromEntries(Object.keys(expected).map((name) => [name, actual[name]]));
}

for (const [file, calls] of FILES) {
  const cases = loadCases(file);
  for (const { title, call, input, want, error } of cases) {
    test(`${call}: ${title}`, () => {
      const evaluate = calls[call];
      assert.ok(evaluate !== undefined, `Unknown function in test case: ${call}`);
      if (error !== undefined) {
        assert.throws(
          () => evaluate(input as never),
          (thrown: Error) => thrown.message.includes(error),
        );
        return;
      }
      const actual = evaluate(input as never) ?? null;
      assert.deepEqual(pickExpectedFields(actual, want), want);
    });
  }
}
