/** Renders the chart with the real Helm. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { template } from "@bulrush/testkit/tools/helm";
import { CHART, DEPLOY } from "@bulrush/testkit/tools/paths";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import type { V1Container, V1PodSpec } from "@kubernetes/client-node";
import { parseAllDocuments } from "yaml";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { helm3Binary } from "../../harness/real-cluster/tools.ts";

export { CHART, DEPLOY, template };

/** The names of the chart's files for distributions, GitOps and hardening. */
export const VALUES_FILES: readonly string[] = readdirSync(join(CHART, "values"));

/** The Helm arguments of the migration guide. */
export const MIGRATION: readonly string[] = [
  "--namespace=bulrush",
  `--values=${join(DEPLOY, "migration", "values.yaml")}`,
];

export const HELM_VERSIONS: ReadonlyMap<string, () => Promise<string>> = new Map([
  ["Helm 3", helm3Binary],
  ["Helm 4", helmBinary],
]);

/** Sets of Helm arguments that together enable every optional chart feature that needs no third-party CRD. */
export const VARIANTS: Readonly<Record<string, readonly string[]>> = {
  defaults: [],
  networking: ["--set=networking.enabled=true,networking.mtu=1400,monitoring.enabled=true,typha.replicas=3"],
  "AWS VPC": [
    "--set=agent.policyOnly=true,agent.interfacePrefix=eni,cniGate.enabled=false,certs.from=existing",
    "--set=agent.terminateDeniedConnections=false",
  ],
  WireGuard: ["--set=agent.wireguard=true,crds.apiGroup=crd.projectcalico.org/v1"],
};

/** Returns the chart's rendered objects, including hooks and the DaemonSet that the cleanup hook creates. */
export async function render(args: readonly string[] = [], helm?: () => Promise<string>): Promise<KubeObject[]> {
  const objects = parseObjects(await template(args, helm)).flatMap((object) =>
    object.kind === "List" ? (object["items"] as KubeObject[]) : object,
  );
  return [...objects, ...objects.flatMap((object) => parseObjects(dataOf(object)["daemonset.yaml"] ?? ""))];
}

/** Parses a YAML stream. Throws on errors that Helm tolerates, such as duplicate keys. */
export function parseObjects(text: string): KubeObject[] {
  return parseAllDocuments(text).flatMap((document) => {
    assert.deepEqual(document.errors, []);
    return (document.toJS() as KubeObject | null) ?? [];
  });
}

/** Returns the object with the given kind and name, or throws if it does not exist. */
export function find(objects: readonly KubeObject[], kind: string, name: string): KubeObject {
  return (
    objects.find((object) => object.kind === kind && object.metadata.name === name) ?? assert.fail(`No ${kind} ${name}`)
  );
}

/** Returns the `data` of a ConfigMap or Secret, or an empty object for other kinds. */
export function dataOf(object: KubeObject): Readonly<Record<string, string>> {
  return (object["data"] ?? {}) as Record<string, string>;
}

/** Returns the pod spec of every workload and Pod, by object name. */
export function podsOf(objects: readonly KubeObject[]): ReadonlyMap<string, V1PodSpec> {
  const workloads = objects.filter(({ kind }) =>
    ["Deployment", "DaemonSet", "ReplicaSet", "Job", "Pod"].includes(kind),
  );
  return new Map(
    workloads.map((object) => {
      const spec = object["spec"] as V1PodSpec & { template?: { spec: V1PodSpec } };
      return [object.metadata.name ?? "", spec.template?.spec ?? spec];
    }),
  );
}

/** Returns the container that has the workload's name, or else the one that starts first. Throws if the workload does not exist. */
export function containerOf(objects: readonly KubeObject[], name: string): V1Container {
  const pod = podsOf(objects).get(name);
  const named = pod?.containers.find((container) => container.name === name);
  return named ?? pod?.initContainers?.[0] ?? pod?.containers[0] ?? assert.fail(`No workload ${name}`);
}

/** Returns the container's environment variables that have a literal value. */
export function envOf({ env = [] }: V1Container): Record<string, string> {
  return Object.fromEntries(env.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]])));
}

/** Returns the names of the Secrets that the pod of a workload mounts. */
export function secretsOf(objects: readonly KubeObject[], workload: string): Set<string> {
  const volumes = podsOf(objects).get(workload)?.volumes ?? [];
  const direct = volumes.map(({ secret }) => secret?.secretName);
  const projected = volumes.flatMap((volume) => volume.projected?.sources ?? []).map(({ secret }) => secret?.name);
  return new Set([...direct, ...projected].filter((name) => name !== undefined));
}
