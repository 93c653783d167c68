import type { DatastoreDriver, ListPage, WatchStream } from "@bulrush/datastore";
import type { Item } from "@bulrush/datastore/testing";
import type { Resource } from "@bulrush/model";

/** Name of the node whose agent is measured. */
export const LOCAL_HOST = "benchhost";
const REMOTE_HOST = "remotehost";
export const LOCAL_PODS = 200;

const PODS_PER_CUSTOMER = 25;
const PAGE_SIZE = 500;
const REVISION = "1";

/**
 * Returns a static multi-tenant datastore. Each simulated tenant has a namespace profile, an isolation policy and 25
 * pods. The 200 pods on the measured node are spread evenly across tenants. Resources are generated during listing to
 * save memory.
 */
export function customerStore(remotePods: number): DatastoreDriver {
  const pods = remotePods + LOCAL_PODS;
  const customers = Math.ceil(pods / PODS_PER_CUSTOMER);
  return {
    type: "etcdv3",
    usePodCIDR: true,
    async *list({ kind }) {
      await Promise.resolve();
      yield* pages(itemsOf(kind, customers, pods));
    },
    watch: ({ signal }) => Promise.resolve(idleWatch(signal)),
    probe: () => Promise.resolve(),
    problems: () => [],
    close: () => Promise.resolve(),
  };
}

/** Returns the interface name of the local pod with this zero-based index. */
export function interfaceOf(local: number): string {
  return `cali${local}`;
}

function* pages(items: Iterable<Item>): Generator<ListPage> {
  let page: Item[] = [];
  for (const item of items) {
    page.push(item);
    if (page.length < PAGE_SIZE) continue;
    yield { items: page, revision: REVISION };
    page = [];
  }
  yield { items: page, revision: REVISION };
}

function* itemsOf(kind: string, customers: number, pods: number): Generator<Item> {
  if (kind === "ClusterInformation")
    yield item(kind, "", "default", { datastoreReady: true, clusterGUID: "00000000000000000000000000000001" });
  if (kind === "Tier") yield item(kind, "", "default", { order: 1_000_000, defaultAction: "Deny" });
  for (let customer = 0; customer < customers; customer++) {
    if (kind === "Profile") yield profile(customer);
    if (kind === "NetworkPolicy") yield policy(customer);
  }
  if (kind === "WorkloadEndpoint") for (let i = 0; i < pods; i++) yield pod(i, customers, pods);
}

function item(
  kind: Item["kind"],
  namespace: string,
  name: string,
  spec: unknown,
  labels: Readonly<Record<string, string>> = {},
): Item {
  const metadata = { name, ...(namespace === "" ? {} : { namespace }), labels };
  const value = { apiVersion: "projectcalico.org/v3", kind, metadata, spec } as unknown as Resource;
  return { kind, namespace, name, revision: REVISION, value };
}

function profile(customer: number): Item {
  const allow = [{ action: "Allow" }];
  const labelsToApply = { "pcns.projectcalico.org/name": `customer${customer}` };
  return item("Profile", "", `kns.customer${customer}`, { ingress: allow, egress: allow, labelsToApply });
}

function policy(customer: number): Item {
  const sameNamespace = `projectcalico.org/namespace == 'customer${customer}'`;
  return item("NetworkPolicy", `customer${customer}`, "isolate", {
    tier: "default",
    selector: "all()",
    types: ["Ingress", "Egress"],
    ingress: [
      { action: "Allow", protocol: "TCP", source: { selector: "enabled == '1'" }, destination: { ports: [8080] } },
    ],
    egress: [
      { action: "Allow", destination: { selector: sameNamespace } },
      { action: "Allow", protocol: "UDP", destination: { nets: ["10.96.0.10/32"], ports: [53] } },
    ],
  });
}

function pod(i: number, customers: number, pods: number): Item {
  const localEvery = Math.floor(pods / LOCAL_PODS);
  const isLocal = i % localEvery === 0 && i / localEvery < LOCAL_PODS;
  const host = isLocal ? LOCAL_HOST : REMOTE_HOST;
  const customer = Math.min(customers - 1, Math.floor(i / PODS_PER_CUSTOMER));
  const spec = {
    orchestrator: "k8s",
    node: host,
    pod: `pod${i}`,
    endpoint: "eth0",
    interfaceName: isLocal ? interfaceOf(i / localEvery) : `calir${i}`,
    ipNetworks: [`10.${64 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}/32`],
    profiles: [`kns.customer${customer}`],
  };
  const labels = {
    app: `app${i % 10}`,
    enabled: i % 2 === 0 ? "1" : "0",
    "projectcalico.org/namespace": `customer${customer}`,
    "projectcalico.org/orchestrator": "k8s",
  };
  return item("WorkloadEndpoint", `customer${customer}`, `${host}-k8s-pod${i}-eth0`, spec, labels);
}

/** Returns a watch that emits no events and ends when `signal` aborts. */
function idleWatch(signal: AbortSignal): WatchStream {
  const ended = new Promise<undefined>((resolve) => signal.addEventListener("abort", () => resolve(undefined)));
  return { next: () => ended, close: () => undefined };
}
