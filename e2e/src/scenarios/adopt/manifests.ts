import { CRON_JOB, SERVICE_PORT, SPARE_PORT, type Workload, workloadOf, WORKLOADS } from "./shop.ts";

export const IMAGE = "registry.example.com/echo:1";

function metadataOf({ id }: Workload): { namespace: string; name: string } {
  const [namespace = "", name = ""] = id.split("/");
  return { namespace, name };
}

/** In each revision, a workload with one pod runs on the other node. Replicas run on different nodes. */
function placement(workload: Workload, revision: number): object {
  const topologyKey = "kubernetes.io/hostname";
  if (workload.kind === "DaemonSet") return {};
  if (workload.replicas === undefined)
    return { nodeSelector: { [topologyKey]: `node-${1 + ((WORKLOADS.indexOf(workload) + revision) % 2)}` } };
  const term = { labelSelector: { matchLabels: workload.labels }, topologyKey };
  return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } };
}

function template(workload: Workload, revision: number, args: readonly string[]): object {
  const { hostNetwork, kind, labels, ports } = workload;
  const container = {
    name: "main",
    image: IMAGE,
    args,
    resources: { requests: { cpu: "20m" } },
    ports: ports.map((containerPort, index) => ({ name: index === 0 ? "main" : "metrics", containerPort })),
    ...(ports.length > 0 && { readinessProbe: { tcpSocket: { port: "main" }, periodSeconds: 2, timeoutSeconds: 5 } }),
  };
  return {
    // A policy that selects by the version would not survive the next release.
    metadata: { labels: { ...labels, "app.kubernetes.io/version": `${revision}` } },
    spec: {
      ...placement(workload, revision),
      hostNetwork,
      automountServiceAccountToken: false,
      restartPolicy: kind === "CronJob" ? "Never" : "Always",
      terminationGracePeriodSeconds: 1,
      containers: [container],
    },
  };
}

function controller(workload: Workload, revision: number): object {
  const { kind, labels, ports, replicas } = workload;
  const metadata = metadataOf(workload);
  const listening = revision === 1 ? ports : [...ports, SPARE_PORT];
  return {
    apiVersion: "apps/v1",
    kind,
    metadata,
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: template(workload, revision, ["serve", ...listening.map(String)]),
      ...(kind === "Deployment" ? { strategy: { type: "Recreate" } } : { updateStrategy: { type: "OnDelete" } }),
      ...(kind === "StatefulSet" && { serviceName: metadata.name, podManagementPolicy: "Parallel" }),
    },
  };
}

function service(workload: Workload): object {
  const { kind, labels, nodePort, ports } = workload;
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: metadataOf(workload),
    spec: {
      selector: labels,
      ports: [
        { name: "tcp", port: SERVICE_PORT, targetPort: "main", nodePort: nodePort?.port },
        { name: "udp", port: SERVICE_PORT, targetPort: ports[0], protocol: "UDP", nodePort: nodePort?.port },
      ],
      ...(nodePort && { type: "NodePort", externalTrafficPolicy: nodePort.policy }),
      ...(kind === "StatefulSet" && { clusterIP: "None", ports: [{ port: ports[0] }] }),
    },
  };
}

/** Returns the CronJob, whose pods run the echo program with `args` and exit. */
export function cronJob(revision: number, args: readonly string[], suspend: boolean): object {
  const workload = workloadOf(CRON_JOB);
  const jobTemplate = { spec: { backoffLimit: 0, template: template(workload, revision, args) } };
  return {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: metadataOf(workload),
    spec: { schedule: "* * * * *", concurrencyPolicy: "Forbid", suspend, jobTemplate },
  };
}

export function controllers(revision: number): object[] {
  return WORKLOADS.filter(({ id }) => id !== CRON_JOB).map((workload) => controller(workload, revision));
}

/** Everything that starts no pod. */
export const BASE_OBJECTS: readonly object[] = [
  ...["shop", "monitoring"].map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })),
  ...WORKLOADS.filter(({ ports, hostNetwork }) => ports.length > 0 && !hostNetwork).map(service),
  cronJob(1, [], true),
];
