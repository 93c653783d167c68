/** The objects of each release: the shop's Helm chart, and the workloads around it. */
import { stringify } from "yaml";
import {
  CALLS,
  DATABASE,
  HOOK,
  isInShop,
  METRICS_PORT,
  NAMESPACES,
  namedTarget,
  SERVICE_PORT,
  serviceOf,
  SPARE_PORT,
  type Workload,
  workloadOf,
  WORKLOADS,
} from "./shop.ts";

export const IMAGE = "registry.example.com/echo:1";
/** Each pod has the number of its release in this label. A policy that selects by it would not survive the next one. */
export const RELEASE_LABEL = "app.kubernetes.io/version";
/** Only ends a call that should have succeeded. */
export const CALL_TIMEOUT = "30s";
const SCRAPED = { "example.com/scrape": "true" };

function metadataOf(id: string): { namespace: string; name: string } {
  const [namespace = "", name = ""] = id.split("/");
  return { namespace, name };
}

function chartLabels(release: number): object {
  return { "helm.sh/chart": `shop-${release}.0.0`, "app.kubernetes.io/managed-by": "Helm" };
}

/**
 * In each release, a workload with one pod runs on the other node. Replicas run on different nodes. The rule names the
 * node to avoid, so that a new node can replace the other.
 */
function affinity(workload: Workload, release: number): object | undefined {
  const key = "kubernetes.io/hostname";
  if (workload.kind === "DaemonSet") return undefined;
  if (workload.replicas !== undefined) {
    const term = { labelSelector: { matchLabels: workload.labels }, topologyKey: key };
    return { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
  }
  const avoided = `node-${1 + (Math.abs(WORKLOADS.indexOf(workload) + release) % 2)}`;
  const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: "NotIn", values: [avoided] }] }];
  return { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
}

function template(workload: Workload, release: number, args: readonly string[]): object {
  const { id, hostNetwork, labels, ports } = workload;
  const container = {
    name: "main",
    image: IMAGE,
    args,
    resources: { requests: { cpu: "20m" } },
    ...(ports.length > 0 && {
      ports: ports.map((containerPort, index) => ({ name: index === 0 ? "main" : "metrics", containerPort })),
      readinessProbe: { tcpSocket: { port: "main" }, periodSeconds: 2, timeoutSeconds: 5 },
    }),
  };
  return {
    metadata: {
      labels: {
        ...labels,
        ...(isInShop(id) && chartLabels(release)),
        ...(ports.includes(METRICS_PORT) && SCRAPED),
        [RELEASE_LABEL]: `${release}`,
      },
    },
    spec: {
      affinity: affinity(workload, release),
      hostNetwork,
      automountServiceAccountToken: false,
      restartPolicy: workload.kind.endsWith("Job") ? "Never" : "Always",
      terminationGracePeriodSeconds: 1,
      containers: [container],
    },
  };
}

/** Returns the Deployment, StatefulSet or DaemonSet of a workload. The last two replace only pods that are deleted. */
export function controller(workload: Workload, release: number): object {
  const { id, kind, labels, ports, replicas, sinkPort } = workload;
  const metadata = metadataOf(id);
  const listening = [...ports, ...(release === 1 ? [] : [SPARE_PORT]), ...(sinkPort ? [`sink/${sinkPort}`] : [])];
  return {
    apiVersion: "apps/v1",
    kind,
    metadata,
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: template(workload, release, ["serve", ...listening.map(String)]),
      ...(kind === "Deployment" ? { strategy: { type: "Recreate" } } : { updateStrategy: { type: "OnDelete" } }),
      ...(kind === "StatefulSet" && { serviceName: metadata.name, podManagementPolicy: "Parallel" }),
    },
  };
}

export function service({ id, kind, labels, nodePort, ports, sinkPort }: Workload): object {
  const { version: _version, ...selector } = labels;
  const port = { port: SERVICE_PORT, nodePort: nodePort?.port };
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf(serviceOf(id)),
    spec: {
      selector,
      ports: [
        { ...port, name: "tcp", protocol: "TCP", targetPort: "main" },
        { ...port, name: "udp", protocol: "UDP", targetPort: sinkPort ?? ports[0] },
      ],
      ...(nodePort && { type: "NodePort", externalTrafficPolicy: nodePort.policy }),
      ...(kind === "StatefulSet" && { clusterIP: "None", ports: [{ port: ports[0] }] }),
    },
  };
}

/** By default, the pod makes the workload's calls. */
function jobSpec(id: string, release: number, args?: readonly string[]): object {
  const targets = CALLS.filter(({ from }) => from === id).map((call) => `${call.protocol}/${namedTarget(call)}`);
  return { backoffLimit: 0, template: template(workloadOf(id), release, args ?? ["call", CALL_TIMEOUT, ...targets]) };
}

/** Returns one run of a Job or CronJob, whose pod runs the echo program with `args` and exits. */
export function job(
  id: string,
  run: number,
  release: number,
  args?: readonly string[],
): { metadata: object } & Record<string, unknown> {
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: metadataOf(`${id}-${run}`),
    spec: jobSpec(id, release, args),
  };
}

function chartObjects(workload: Workload, release: number): object[] {
  const { id, kind, ports } = workload;
  if (id === HOOK) {
    const hook = job(id, release, release);
    return [{ ...hook, metadata: { ...hook.metadata, annotations: { "helm.sh/hook": "pre-upgrade" } } }];
  }
  if (kind !== "CronJob")
    return [controller(workload, release), ...(ports[0] === METRICS_PORT ? [] : [service(workload)])];
  // The scenario starts the runs, so that it need not wait for the schedule.
  const spec = { schedule: "0 3 1 * *", suspend: true, jobTemplate: { spec: jobSpec(id, release) } };
  return [{ apiVersion: "batch/v1", kind, metadata: metadataOf(id), spec }];
}

/** As in many database charts, the policy has the name of its workload, and admits the whole namespace. */
function databasePolicy(release: number): object {
  const { labels, ports } = workloadOf(DATABASE);
  const monitoring = { namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "monitoring" } } };
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { ...metadataOf(DATABASE), labels: { ...labels, ...chartLabels(release) } },
    spec: {
      podSelector: { matchLabels: labels },
      policyTypes: ["Ingress"],
      ingress: [
        { from: [{ podSelector: {} }], ports: [{ protocol: "TCP", port: ports[0] }] },
        { from: [monitoring], ports: [{ protocol: "TCP", port: METRICS_PORT }] },
      ],
    },
  };
}

/** Returns the contents of the chart's files, by their path. */
export function chart(release: number): Record<string, string> {
  const metrics = {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf("shop/metrics"),
    spec: { clusterIP: "None", selector: SCRAPED, ports: [{ port: METRICS_PORT }] },
  };
  const workloads = WORKLOADS.filter(({ id }) => isInShop(id)).flatMap((each) => chartObjects(each, release));
  const documents = [...workloads, metrics, databasePolicy(release)];
  return {
    "Chart.yaml": stringify({ apiVersion: "v2", name: "shop", version: `${release}.0.0` }),
    "templates/shop.yaml": documents.map((each) => stringify(each, { aliasDuplicateObjects: false })).join("---\n"),
  };
}

/** Returns the namespaces, and the workloads and Services outside the shop. */
export function surroundings(release: number): object[] {
  const others = WORKLOADS.filter(({ id }) => !isInShop(id));
  return [
    ...NAMESPACES.map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })),
    ...others.filter(({ hostNetwork }) => !hostNetwork).map(service),
    ...others.map((workload) => controller(workload, release)),
  ];
}
