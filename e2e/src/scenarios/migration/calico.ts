/**
 * Runs the Calico binaries in BULRUSH_CALICO_BIN on the real cluster, with the object names of a manifest installation.
 * Calico's images are not available, so the pods use a Debian image and mount the binaries and this machine's tools.
 */
import { existsSync, realpathSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { progress } from "@bulrush/testkit/tools/cache";
import { REPOSITORY } from "../../harness/paths.ts";
import { POD_CIDRS } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { DEADLINE_SECONDS } from "../../harness/real-cluster/deadline.ts";
import { TYPHA_IMAGE } from "../../harness/real-cluster/images.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";
import { runtimePackages } from "../../harness/real-cluster/tools.ts";

const PROGRAMS = ["calico", "calico-ipam", "calico-felix", "calico-typha"];
const DIRECTORY = resolve(process.env["BULRUSH_CALICO_BIN"] ?? "");
const NAMESPACE = "kube-system";

/** The dataplanes that Felix can use, with the FelixConfiguration fields that select them. */
const DATAPLANES = {
  nftables: { nftablesMode: "Enabled", iptablesBackend: "NFT" },
  "iptables-nft": { nftablesMode: "Disabled", iptablesBackend: "NFT" },
  "iptables-legacy": { nftablesMode: "Disabled", iptablesBackend: "Legacy" },
} as const;
export type FelixDataplane = keyof typeof DATAPLANES;

/** Like the entry point of Calico's image, this starts Felix unless CALICO_DISABLE_FELIX is set. */
const START_NODE = `
  calico component node startup
  calico component node allocate-tunnel-addrs --run-once
  supervise() { while :; do "$@" || sleep 1; done; }
  supervise calico component node node-services &
  [ -n "$CALICO_DISABLE_FELIX" ] || supervise calico-felix &
  wait`;

/** Returns the reason why Calico cannot run, or false if it can. */
export function skipWithoutCalico(): string | false {
  if (!process.env["BULRUSH_CALICO_BIN"])
    return `BULRUSH_CALICO_BIN does not name a directory with ${PROGRAMS.join(", ")}`;
  const missing = PROGRAMS.filter((name) => !existsSync(join(DIRECTORY, name)));
  return missing.length > 0 && `${DIRECTORY} lacks ${missing.join(", ")}`;
}

/** Returns a host-network pod template. `hostPaths` are mounted at the same path. */
function podTemplate(name: string, container: object, env: Record<string, string>, hostPaths: readonly string[] = []) {
  const binaries = [DIRECTORY, ...PROGRAMS.map((program) => dirname(realpathSync(join(DIRECTORY, program))))];
  const paths = [...new Set([...binaries, "/usr", "/etc/alternatives", ...hostPaths])];
  const mounts = [...paths.map((path) => [path, path]), ["/etc/cni/net.d", "/host/etc/cni/net.d"]];
  const variables = { PATH: `${DIRECTORY}:/usr/sbin:/usr/bin`, DATASTORE_TYPE: "kubernetes", ...env };
  const nodeName = { valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } };
  return {
    selector: { matchLabels: { "k8s-app": name } },
    template: {
      metadata: { labels: { "k8s-app": name } },
      spec: {
        hostNetwork: true,
        serviceAccountName: "calico-node",
        terminationGracePeriodSeconds: 0,
        tolerations: [{ operator: "Exists" }],
        volumes: mounts.map(([path], i) => ({ name: `host-${i}`, hostPath: { path, type: "DirectoryOrCreate" } })),
        containers: [
          {
            name,
            image: TYPHA_IMAGE,
            securityContext: { runAsUser: 0, privileged: true },
            env: [
              ...Object.entries(variables).map(([key, value]) => ({ name: key, value })),
              ...["NODENAME", "FELIX_FELIXHOSTNAME"].map((key) => ({ name: key, ...nodeName })),
            ],
            volumeMounts: mounts.map(([, mountPath], i) => ({
              name: `host-${i}`,
              mountPath,
              readOnly: i < paths.length - hostPaths.length,
            })),
            ...container,
          },
        ],
      },
    },
  };
}

function objects(): object[] {
  const metadata = (name: string) => ({ name, namespace: NAMESPACE });
  const accounts = ["calico-node", "calico-cni-plugin"];
  const health = (check: string) => ({
    exec: { command: ["calico", "component", "node", "health", check] },
    periodSeconds: 3,
    timeoutSeconds: 10,
  });
  const node = podTemplate(
    "calico-node",
    {
      command: ["sh", "-ec", START_NODE],
      lifecycle: { preStop: { exec: { command: ["calico", "component", "node", "shutdown"] } } },
      readinessProbe: health("--felix-ready"),
      livenessProbe: { ...health("--felix-live"), failureThreshold: 40 },
    },
    {
      CALICO_NETWORKING_BACKEND: "vxlan",
      IP: "autodetect",
      IP6: "autodetect",
      CALICO_IPV4POOL_CIDR: POD_CIDRS[0],
      CALICO_IPV4POOL_IPIP: "Never",
      CALICO_IPV4POOL_VXLAN: "Always",
      CALICO_IPV6POOL_CIDR: POD_CIDRS[1],
      CALICO_IPV6POOL_VXLAN: "Always",
      CALICO_IPV6POOL_NAT_OUTGOING: "true",
      WAIT_FOR_DATASTORE: "true",
      FELIX_DATASTORETYPE: "kubernetes",
      FELIX_TYPHAK8SSERVICENAME: "calico-typha",
      FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT",
      FELIX_HEALTHENABLED: "true",
      FELIX_IPV6SUPPORT: "true",
      FELIX_LOGFILEPATH: "none",
      FELIX_LOGSEVERITYSYS: "none",
      // Felix shares the machine's kernel, so it must leave eBPF programs alone. It must not report usage either.
      FELIX_USAGEREPORTINGENABLED: "false",
      FELIX_XDPENABLED: "false",
      FELIX_DebugSkipCTLBCleanup: "true",
    },
    ["/var/lib/calico", "/var/run/calico"],
  );
  const typha = podTemplate(
    "calico-typha",
    {
      command: ["calico-typha"],
      ports: [{ name: "calico-typha", containerPort: 5473 }],
      readinessProbe: { httpGet: { host: "localhost", port: 9098, path: "/readiness" }, periodSeconds: 2 },
    },
    {
      TYPHA_DATASTORETYPE: "kubernetes",
      TYPHA_HEALTHENABLED: "true",
      TYPHA_LOGFILEPATH: "none",
      TYPHA_LOGSEVERITYSYS: "none",
    },
  );
  return [
    ...accounts.map((name) => ({ apiVersion: "v1", kind: "ServiceAccount", metadata: metadata(name) })),
    {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRoleBinding",
      metadata: { name: "calico" },
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
      subjects: accounts.map((name) => ({ kind: "ServiceAccount", ...metadata(name) })),
    },
    { apiVersion: "apps/v1", kind: "DaemonSet", metadata: metadata("calico-node"), spec: node },
    // With a replica on every node, Bulrush's Typha has to share a node with Calico's.
    { apiVersion: "apps/v1", kind: "Deployment", metadata: metadata("calico-typha"), spec: { replicas: 2, ...typha } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: metadata("calico-typha"),
      spec: { selector: { "k8s-app": "calico-typha" }, ports: [{ name: "calico-typha", port: 5473 }] },
    },
  ];
}

/** The file in which calico-node maintains the CNI plugin's API token. */
export const CNI_KUBECONFIG = "/etc/cni/net.d/calico-kubeconfig";

/** Installs Calico with dual-stack VXLAN pools on a cluster of two nodes, and waits until the nodes are ready. */
export async function installCalico(cluster: Cluster): Promise<void> {
  progress(`Installing Calico from ${DIRECTORY}`);
  await cluster.kubectl("create", "--filename", join(REPOSITORY, "deploy/crds/crd.projectcalico.org"));
  await cluster.kubectl("create", "--filename", join(REPOSITORY, "deploy/crds/policy.networking.k8s.io"));
  await cluster.wait("condition=Established", "crds", "--all");
  await cluster.apply(...objects());
  await waitForCalico(cluster);
  const plugins = [
    {
      type: "calico",
      datastore_type: "kubernetes",
      kubernetes: { kubeconfig: CNI_KUBECONFIG },
      ipam: { type: "calico-ipam", assign_ipv4: "true", assign_ipv6: "true" },
      policy: { type: "k8s" },
    },
    { type: "portmap", capabilities: { portMappings: true } },
  ];
  for (const { sandbox } of cluster.nodes) {
    sandbox.write("10-calico.conflist", { cniVersion: "0.4.0", name: "k8s-pod-network", plugins });
    await sandbox.shell(`
      mkdir -p /opt/cni/bin
      ln -s ${quote(DIRECTORY)}/{calico,calico-ipam} ${quote(await runtimePackages())}/usr/lib/cni/{portmap,loopback} /opt/cni/bin
      cp 10-calico.conflist /etc/cni/net.d`);
  }
  await cluster.wait("condition=Ready", "nodes", "--all");
}

/** Restarts Felix on every unmigrated node with another dataplane. Felix removes its previous rules itself. */
export async function setFelixDataplane(cluster: Cluster, dataplane: FelixDataplane): Promise<void> {
  progress(`Switching Felix to ${dataplane}`);
  const patch = JSON.stringify({ spec: DATAPLANES[dataplane] });
  await cluster.kubectl("patch", "felixconfigurations.crd.projectcalico.org/default", "--type=merge", "--patch", patch);
  await cluster.kubectl("delete", "pods", `--namespace=${NAMESPACE}`, "--selector=k8s-app=calico-node");
  await waitForCalico(cluster);
}

async function waitForCalico(cluster: Cluster): Promise<void> {
  for (const workload of ["deployment/calico-typha", "daemonset/calico-node"])
    await cluster.kubectl("rollout", "status", `--namespace=${NAMESPACE}`, `--timeout=${DEADLINE_SECONDS}s`, workload);
}
