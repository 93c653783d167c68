/** Turns pod templates into stand-in Pods. */
import type { Problem } from "@bulrush/convert";
import { parseAddress } from "@bulrush/ip";
import { isObject, type JsonObject, type ResourceMetadata, type StringMap } from "@bulrush/model";
import { type ManifestObject, readManifestObject } from "@bulrush/datastore/manifests";
import { objectAt } from "./object-at.ts";
import type { Repository, Workload } from "./repository.ts";

/** The annotation of a stand-in Pod that names its workload as `Kind/name`. */
export const WORKLOAD_ANNOTATION = "bulrush.io/workload";

interface WorkloadKind {
  readonly apiVersion: RegExp;
  /** Matches what the controllers append to the workload's name to name a pod. */
  readonly podSuffix: RegExp;
  /** The path of the pod template. Defaults to `spec.template`. */
  readonly template?: readonly string[];
  /** Returns the labels that the controller adds to the first pod, except for hashes and UIDs. */
  readonly labels?: (name: string, spec: JsonObject) => StringMap;
}

const APPS = /^(?:apps|extensions)\//;
const GENERATED = /^-[a-z0-9]{5}$/;
const REPLICA = /^-[a-z0-9]{1,10}-[a-z0-9]{5}$/;

/** The kinds that have a pod template. If workloads share a name, the stand-in of the kind listed first keeps it. */
export const WORKLOAD_KINDS: ReadonlyMap<string, WorkloadKind> = new Map(
  Object.entries<WorkloadKind>({
    Deployment: { apiVersion: APPS, podSuffix: REPLICA },
    StatefulSet: {
      apiVersion: APPS,
      podSuffix: /^-\d+$/,
      labels(name, spec) {
        const start = objectAt(spec, "ordinals")["start"];
        const index = String(typeof start === "number" ? start : 0);
        return { "statefulset.kubernetes.io/pod-name": `${name}-${index}`, "apps.kubernetes.io/pod-index": index };
      },
    },
    DaemonSet: { apiVersion: APPS, podSuffix: GENERATED },
    ReplicaSet: { apiVersion: APPS, podSuffix: GENERATED },
    ReplicationController: { apiVersion: /^v1$/, podSuffix: GENERATED },
    CronJob: {
      apiVersion: /^batch\//,
      podSuffix: /^-\d+-[a-z0-9]{5}$/,
      template: ["spec", "jobTemplate", "spec", "template"],
      // Each run's Job is named after its time, so only the presence of these labels is certain.
      labels: (name) => ({ "job-name": `${name}-00000000`, "batch.kubernetes.io/job-name": `${name}-00000000` }),
    },
    Job: {
      apiVersion: /^batch\//,
      podSuffix: /^(?:-\d+)?-[a-z0-9]{5}$/,
      labels: (name, spec) =>
        spec["manualSelector"] === true ? {} : { "job-name": name, "batch.kubernetes.io/job-name": name },
    },
    Rollout: { apiVersion: /^argoproj\.io\//, podSuffix: REPLICA },
    DeploymentConfig: { apiVersion: /^apps\.openshift\.io\//, podSuffix: /^-\d+-[a-z0-9]{5}$/ },
    // KubeVirt runs a virtual machine in a launcher pod that has the template's labels.
    VirtualMachine: {
      apiVersion: /^kubevirt\.io\//,
      podSuffix: GENERATED,
      labels: (name) => ({ "kubevirt.io": "virt-launcher", "vm.kubevirt.io/name": name }),
    },
  }),
);

export function isWorkload({ apiVersion, kind, spec }: JsonObject): boolean {
  // Such a Rollout uses the pod template of a Deployment.
  if (objectAt(spec)["workloadRef"] !== undefined) return false;
  return WORKLOAD_KINDS.get(String(kind))?.apiVersion.test(String(apiVersion)) === true;
}

function templatePath(kind: string): readonly string[] {
  return WORKLOAD_KINDS.get(kind)?.template ?? ["spec", "template"];
}

/** Converts a path in a stand-in to the path of the same field in its workload. */
function workloadPath<T>(kind: string, path: readonly T[]): readonly (T | string)[] {
  const isOwn = path.length === 0 || (path[0] === "metadata" && (path[1] === "name" || path[1] === "namespace"));
  return isOwn ? path : [...templatePath(kind), ...path];
}

/** Rewrites a problem of a stand-in so that it names the workload and the field of its pod template. */
export function asWorkloadProblem(problem: Problem, { kind, name }: Workload): Problem {
  return { ...problem, kind, name, ...(problem.path && { path: workloadPath(kind, problem.path) }) };
}

function probePortsOf({ containers, initContainers }: JsonObject): number[] {
  return [containers, initContainers].flat().flatMap((container) => {
    const named = [objectAt(container)["ports"]].flat().filter(isObject);
    return ["startupProbe", "readinessProbe", "livenessProbe"]
      .flatMap((probe) => Object.values(objectAt(container, probe)))
      .map((handler) => objectAt(handler)["port"])
      .map((port) => (typeof port === "string" ? named.find(({ name }) => name === port)?.["containerPort"] : port))
      .filter((port) => typeof port === "number");
  });
}

/** Returns the value of the flag `-localip` of NodeLocal DNSCache. */
function dnsCacheAddressesOf({ containers, hostNetwork }: JsonObject): string[] {
  if (hostNetwork !== true) return [];
  return [containers].flat().flatMap((container) => {
    const { command, args } = objectAt(container);
    const words = [command, args].flat().filter((word) => typeof word === "string");
    const value = /(?:^| )--?localip[ =](\S+)/.exec(words.join(" "))?.[1] ?? "";
    return value.split(",").filter((address) => parseAddress(address) !== undefined);
  });
}

/** Reads an object that passes {@link isWorkload} as a Pod of the same name, without a node or an address. */
export function readWorkload(
  { value, position, lineOf }: ManifestObject,
  defaultNamespace: string | undefined,
): Pick<Repository, "resources" | "problems"> {
  const kind = String(objectAt(value)["kind"]);
  const metadata = objectAt(value, "metadata");
  const spec = objectAt(value, "spec");
  const { generateName, namespace } = metadata;
  const name = metadata["name"] ?? (typeof generateName === "string" ? generateName.replace(/-$/, "") : undefined);
  const owner = controllerOf(metadata);
  // A Deployment keeps its old ReplicaSets, scaled to zero, for rollbacks.
  if (owner !== undefined && spec["replicas"] === 0) return { resources: [], problems: [] };
  const template = objectAt(value, ...templatePath(kind));
  const probePorts = probePortsOf(objectAt(template, "spec"));
  const dnsCacheAddresses = dnsCacheAddressesOf(objectAt(template, "spec"));
  const { matchExpressions: expressions } = objectAt(spec, "selector");
  const hasPlainSelector = ["ReplicationController", "DeploymentConfig"].includes(kind);
  const workload: Workload = {
    kind,
    name: typeof name === "string" ? name : "",
    selector: (hasPlainSelector ? objectAt(spec, "selector") : objectAt(spec, "selector", "matchLabels")) as StringMap,
    ...(Array.isArray(expressions) && { expressions }),
    ...(owner !== undefined && { owner }),
    ...(probePorts.length > 0 && { probePorts }),
    ...(dnsCacheAddresses.length > 0 && { dnsCacheAddresses }),
  };
  if (Object.keys(template).length === 0) {
    const problem: Problem = { severity: "error", message: "Expected a pod template", source: position };
    return { resources: [], problems: [{ ...problem, kind, name: workload.name, path: templatePath(kind) }] };
  }
  const { labels, annotations } = objectAt(template, "metadata");
  // A value that is not a map is kept, so that validation reports it.
  const extended = (map: unknown, added: StringMap = {}): unknown =>
    isObject(map ?? {}) ? { ...added, ...(map as JsonObject) } : map;
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace,
      labels: extended(labels, WORKLOAD_KINDS.get(kind)?.labels?.(workload.name, spec)),
      annotations: extended(annotations, { [WORKLOAD_ANNOTATION]: `${kind}/${workload.name}` }),
    },
    spec: withoutUnreadFields(template["spec"] ?? {}),
  };
  const { resources, problems } = readManifestObject(
    {
      // Serializing removes the undefined fields.
      value: JSON.parse(JSON.stringify(pod)),
      position,
      lineOf: (path) => lineOf(workloadPath(kind, path)),
    },
    defaultNamespace,
  );
  return {
    resources: resources.map((entry) => ({ ...entry, workload })),
    problems: problems.map((problem) => asWorkloadProblem(problem, workload)),
  };
}

/** Drops the fields that policy does not depend on, so that workloads that differ in an image are the same. */
function withoutUnreadFields(spec: unknown): unknown {
  if (!isObject(spec)) return spec;
  const trim = (list: unknown): unknown =>
    Array.isArray(list)
      ? list.map((item) => (isObject(item) ? { name: item["name"], ports: item["ports"] } : item))
      : list;
  const { nodeName, hostname, hostNetwork, serviceAccountName, serviceAccount, containers, initContainers } = spec;
  const account = serviceAccountName || serviceAccount;
  return {
    nodeName,
    hostname,
    hostNetwork,
    serviceAccountName: account,
    containers: trim(containers),
    initContainers: trim(initContainers),
  };
}

function controllerOf({ ownerReferences }: { readonly ownerReferences?: unknown }): string | undefined {
  const owners = Array.isArray(ownerReferences) ? ownerReferences.filter(isObject) : [];
  const owner = owners.find(({ controller }) => controller === true) ?? owners[0];
  return owner && `${String(owner["kind"])}/${String(owner["name"])}`;
}

/**
 * Returns whether a pod in the workload's namespace belongs to the workload. Uses the pod's owner reference if it has
 * one, and otherwise its name and labels.
 */
export function isPodOfWorkload({ kind, name, selector }: Workload, pod: ResourceMetadata): boolean {
  const owner = controllerOf(pod);
  if (owner !== undefined) {
    const parent = owner
      .replace(/^ReplicaSet(\/.*)-[^-]+$/, kind === "Rollout" ? "Rollout$1" : "Deployment$1")
      .replace(/^ReplicationController(\/.*)-\d+$/, "DeploymentConfig$1")
      .replace(/^Job(\/.*)-\d+$/, "CronJob$1")
      .replace(/^VirtualMachineInstance\//, "VirtualMachine/");
    return [owner, parent].includes(`${kind}/${name}`);
  }
  return (
    pod.name.startsWith(name) &&
    WORKLOAD_KINDS.get(kind)?.podSuffix.test(pod.name.slice(name.length)) === true &&
    Object.entries(selector).every(([label, value]) => pod.labels?.[label] === value)
  );
}
