/** The settings and objects of a default install of the chart, for processes that run outside pods. */
import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { managerEnv } from "../../harness/manager.ts";
import type { Env } from "../../harness/program.ts";
import { prepareWebhook } from "../../harness/webhook.ts";
import type { Role, Stack } from "./stack.ts";
import type { BenchTestbed } from "./testbed.ts";
import { AGENT_ACCOUNT, tokenOf } from "./token.ts";
import { deletionOf, nodeName, stored, type Write } from "./workload.ts";

const NAMESPACE = "kube-system";

const serviceOf = (stack: Stack): string => `${stack.name}-typha`;

const leaderLease = (namespace: string): Write =>
  stored("leases", "coordination.k8s.io/v1", "Lease", { namespace, name: "bulrush-leader" });

/** Returns the write that adds one ready replica to a stack's Service. */
function replicaSlice(stack: Stack, address: string, port: number): Write {
  const service = serviceOf(stack);
  const metadata = {
    namespace: NAMESPACE,
    name: `${service}-${port}`,
    labels: { "kubernetes.io/service-name": service },
  };
  const slice = {
    addressType: "IPv4",
    endpoints: [{ addresses: [address], conditions: { ready: true } }],
    ports: [{ name: "calico-typha", protocol: "TCP", port }],
  };
  return stored("endpointslices", "discovery.k8s.io/v1", "EndpointSlice", metadata, slice);
}

/** Makes each stack the only replica of its own Service, with rebalancing, as both projects' manifests enable it. */
async function rebalance(testbed: BenchTestbed, stack: Stack): Promise<void> {
  await testbed.write([replicaSlice(stack, stack.typhaHost, stack.syncPort)]);
  stack.configure("typha", { TYPHA_CONNECTIONREBALANCINGMODE: "kubernetes", TYPHA_K8SSERVICENAME: serviceOf(stack) });
}

/**
 * Adds replicas without clients to Bulrush's Service, until the result is disposed. Calico needs none, because its
 * replicas do not contact each other.
 */
export async function addReplicas(testbed: BenchTestbed, count: number): Promise<AsyncDisposable> {
  const [stack] = testbed.stacks;
  await using replicas = new AsyncDisposableStack();
  for (let number = 1; number <= count; number++) {
    testbed.progress(`starting replica ${number + 1} of ${count + 1}`);
    const port = 6000 + 10 * number;
    const program = await stack.startReplica(port);
    const slice = replicaSlice(stack, `127.0.1.${number}`, port);
    replicas.defer(async () => {
      await testbed.write([deletionOf(slice)]);
      await program.stop("SIGKILL");
    });
    await testbed.write([slice]);
  }
  return replicas.move();
}

/** Configures the stacks' next starts. Bulrush gets the webhooks, the limits ConfigMap, node identity and a manager. */
export async function useChartSettings(testbed: BenchTestbed): Promise<void> {
  const { stacks } = testbed;
  for (const each of stacks) await rebalance(testbed, each);
  const data = { connectionsPerNode: "0", dropIntervalSeconds: "1", lower: "400", upper: "10000" };
  const limits = { namespace: NAMESPACE, name: "bulrush-typha-limits" };
  await testbed.write([stored("configmaps", "v1", "ConfigMap", limits, { data }), leaderLease(NAMESPACE)]);

  for (const stack of testbed.stacksWith("manager")) {
    await configureBulrush(testbed, stack);
    if (stack.name === "earlier") await separate(testbed, stack);
  }
}

/** Writes the token of a pod on the measured node, and returns the file's path. */
function tokenFile({ kube }: BenchTestbed, audience: string, account: string, namespace = NAMESPACE): string {
  const key = createPrivateKey(readFileSync(kube.files.serviceAccountKey));
  const file = `/run/${namespace}-${account}-${audience}.token`;
  writeFileSync(file, tokenOf(key, audience, nodeName(0), account, namespace));
  return file;
}

/** Keeps a second Bulrush off the first one's ports, admin socket, Lease and policy status. */
async function separate(testbed: BenchTestbed, stack: Stack): Promise<void> {
  const namespace = "default";
  const uploadPort = "7000";
  await testbed.write([leaderLease(namespace)]);
  stack.configure("typha", { TYPHA_WEBHOOKPORT: "7001", TYPHA_ADMINPORT: "7002" });
  stack.configure("manager", {
    MANAGER_SERVERPORT: uploadPort,
    MANAGER_WEBHOOKPORT: "7003",
    MANAGER_ADMINPORT: "7004",
    MANAGER_HEALTHPORT: "7005",
    MANAGER_K8SNAMESPACE: namespace,
    MANAGER_POLICYSTATUS: "off",
  });
  stack.configure("agent", {
    FELIX_ADMINSOCKETPATH: `/run/${stack.name}.sock`,
    FELIX_MANAGERADDR: `${stack.typhaHost}:${uploadPort}`,
    FELIX_MANAGERTOKENFILE: tokenFile(testbed, "bulrush-manager", AGENT_ACCOUNT, namespace),
  });
}

async function configureBulrush(testbed: BenchTestbed, stack: Stack): Promise<void> {
  const webhook = await prepareWebhook(5475);
  const settings: Readonly<Record<Role, Env>> = {
    typha: {
      ...webhook.env,
      TYPHA_INITIALIZEDATASTORE: "never",
      TYPHA_LIMITSCONFIGMAPENABLED: "true",
      TYPHA_AGENTNODESELECTOR: "kubernetes.io/os == 'linux'",
      TYPHA_AGENTSERVICEACCOUNT: AGENT_ACCOUNT,
    },
    agent: {
      FELIX_TYPHATOKENFILE: tokenFile(testbed, "bulrush-typha", AGENT_ACCOUNT),
      FELIX_MANAGERTOKENFILE: tokenFile(testbed, "bulrush-manager", AGENT_ACCOUNT),
    },
    manager: {
      ...managerEnv({ host: "127.0.0.1", port: stack.syncPort }, stack.tls),
      ...webhook.managerEnv,
      MANAGER_TYPHATOKENFILE: tokenFile(testbed, "bulrush-typha", "bulrush-manager"),
      MANAGER_AGENTSERVICEACCOUNT: AGENT_ACCOUNT,
      MANAGER_POLICYSTATUS: "annotations",
    },
  };
  for (const [role, env] of Object.entries(settings)) stack.configure(role as Role, env);
}
