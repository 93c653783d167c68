import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { quantile } from "@bulrush/testkit/bench";
import { toKubeObject, putObject } from "../lab/kubernetes-store.ts";
import { planLab } from "../lab/plan.ts";
import { runningPod } from "../resources.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";
import { FirstArrival } from "./first-arrival.ts";

const NAMESPACE = "slo";
const PORT = 9000;
/** Number of datagrams sent to confirm that a path is closed before its allow policy is created. */
const CLOSED_CHECK_ATTEMPTS = 20;

/** Latency percentiles in milliseconds. */
export interface Percentiles {
  readonly p50: number;
  readonly p99: number;
}

function percentiles(samples: readonly number[]): Percentiles {
  return { p50: Math.round(quantile(samples, 0.5)), p99: Math.round(quantile(samples, 0.99)) };
}

function pod(name: string, node: string, ip: string): Resource {
  const ports = [{ containerPort: PORT, protocol: "UDP" }];
  return runningPod({ namespace: NAMESPACE, name, labels: { app: name }, node, ips: [ip], ports });
}

function policy(name: string, podSelector: object, ingress: readonly object[]): Resource {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: NAMESPACE },
    spec: { podSelector, policyTypes: ["Ingress"], ingress },
  };
}

/** Returns a client pod on one host, `samples` target pods on another, and a default-deny ingress policy. */
export function sloResources(samples: number): Resource[] {
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE, labels: { ns: NAMESPACE } } },
    pod("client", "host-a", "10.66.0.1"),
    ...Array.from({ length: samples }, (_, i) => pod(`target-${i}`, "host-b", `10.66.1.${i + 1}`)),
    policy("closed", {}, []),
  ];
}

/**
 * Measures the latency from an API server write to the first delivered packet, for a new allow policy (`policyMs`) and
 * for a new pod (`podMs`). The agents must already have applied `sloResources(samples)`.
 */
export async function measureSlo(
  fixture: ClusterFixture,
  samples: number,
): Promise<{ readonly policyMs: Percentiles; readonly podMs: Percentiles }> {
  const client = must(fixture.network.pod(`${NAMESPACE}/client`), "the client").namespace;
  const allow = (name: string): Resource =>
    policy(`to-${name}`, { matchLabels: { app: name } }, [
      { from: [{ podSelector: { matchLabels: { app: "client" } } }] },
    ]);
  const policyMs: number[] = [];
  for (let i = 0; i < samples; i++) {
    const name = `target-${i}`;
    const { namespace, plan } = must(fixture.network.pod(`${NAMESPACE}/${name}`), name);
    const arrival = new FirstArrival(client, namespace, must(plan.addresses[0], "an address"), PORT + 1);
    if (await arrival.isOpen(CLOSED_CHECK_ATTEMPTS))
      throw new Error(`${name} is reachable before its allow policy was created`);
    const startMs = performance.now();
    const written = putObject(fixture.admin, toKubeObject(allow(name)));
    policyMs.push((await arrival.waitForDatagram()) - startMs);
    await written;
    arrival.close();
  }
  const podMs: number[] = [];
  for (let i = 0; i < samples; i++) {
    const name = `new-${i}`;
    await putObject(fixture.admin, toKubeObject(allow(name)));
    const resource = pod(name, "host-c", `10.66.2.${i + 1}`);
    const plan = must(planLab([resource], convertResources([resource]).updates).pods[0], "a plan");
    const startMs = performance.now();
    // Create the pod's interface while the API write is in flight. As with a CNI plugin, the interface exists before
    // the pod's IP is reported.
    const written = putObject(fixture.admin, toKubeObject(resource));
    fixture.addPod(plan);
    const { namespace } = must(fixture.network.pod(plan.name), name);
    const arrival = new FirstArrival(client, namespace, must(plan.addresses[0], "an address"), PORT + 1);
    podMs.push((await arrival.waitForDatagram()) - startMs);
    await written;
    arrival.close();
  }
  return { policyMs: percentiles(policyMs), podMs: percentiles(podMs) };
}
