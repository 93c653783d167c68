import { randomBytes } from "node:crypto";
import { systemClock } from "@bulrush/base";
import {
  applyResource,
  CLUSTER_INFORMATION_ID,
  type DatastoreWriter,
  ensureInitialized,
  openDatastoreWriter,
} from "@bulrush/datastore";
import { convertResources, type ResourceId, resourceIdOf, toItem } from "@bulrush/convert";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { EtcdServer } from "../kube/etcd-server.ts";
import { withBuiltIn } from "./built-in.ts";
import type { LabStore, StoreSyncResult } from "./store.ts";

const TIMEOUT_MS = 60_000;

/** Name prefix that Calico's kube-controllers uses for its etcd copy of a Kubernetes NetworkPolicy. */
const KUBERNETES_POLICY_PREFIX = "knp.default.";

/**
 * A test datastore backed by a real etcd. It converts Kubernetes resources as Calico does in etcd mode:
 *
 *     Kubernetes NetworkPolicy   -> NetworkPolicy knp.default.NAME
 *     Namespace, ServiceAccount  -> Profile
 *     Pod                        -> WorkloadEndpoint
 *     Node                       -> Node
 *
 * Services, EndpointSlices and ClusterNetworkPolicies have no etcd equivalent and are skipped.
 *
 * Invariant: `#written` has the ID of every resource that was written and not yet deleted.
 */
export class EtcdStore implements LabStore {
  readonly server: EtcdServer;
  readonly typhaEnv: Readonly<Record<string, string>>;
  readonly writer: DatastoreWriter;
  readonly #written = new Map<string, ResourceId>();

  private constructor(server: EtcdServer, writer: DatastoreWriter) {
    this.server = server;
    this.writer = writer;
    this.typhaEnv = { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: server.endpoint };
  }

  /** Starts and initializes etcd. Throws with build instructions if the binaries are missing. */
  static async start(): Promise<EtcdStore> {
    const server = await EtcdServer.start();
    const clock = systemClock({ keepAlive: true });
    const config = { type: "etcdv3", endpoints: [server.endpoint] } as const;
    const writer = await openDatastoreWriter(config, { clock });
    // Initialize the datastore now, so that Typha adds no resources when it starts.
    const newGuid = (): string => randomBytes(16).toString("hex");
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    await ensureInitialized(writer, { version: "", clusterType: "typha", clock, signal, newGuid });
    return new EtcdStore(server, writer);
  }

  async sync(resources: readonly Resource[]): Promise<StoreSyncResult> {
    const warnings: string[] = [];
    const desired = new Map<string, Resource>();
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const information = await this.writer.get(CLUSTER_INFORMATION_ID, signal);
    const present = information === undefined ? [] : [information.resource];
    for (const resource of withBuiltIn([...resources, ...present])) {
      const copy = toEtcdResource(resource, warnings);
      if (copy === undefined) continue;
      const id = identityOf(resourceIdOf(copy));
      if (!desired.has(id)) desired.set(id, copy);
    }
    for (const [identity, id] of this.#written) {
      if (desired.has(identity)) continue;
      await this.writer.delete(id, undefined, signal);
      this.#written.delete(identity);
    }
    for (const [identity, resource] of desired) {
      await applyResource(this.writer, resource, signal);
      this.#written.set(identity, resourceIdOf(resource));
    }
    const { updates, problems } = convertResources([...desired.values()]);
    return { updates, problems: [...warnings, ...problems.map(({ message }) => message)] };
  }

  async stop(): Promise<void> {
    await this.writer.close();
    await this.server.stop();
  }
}

function identityOf({ apiVersion, kind, namespace, name }: ResourceId): string {
  return `${apiVersion} ${kind} ${namespace}/${name}`;
}

/**
 * Converts a resource to its etcd form; Calico resources are unchanged. Returns undefined for an unscheduled pod or a
 * kind that etcd does not store. Appends conversion problems to `warnings`.
 */
export function toEtcdResource(resource: Resource, warnings: string[]): Resource | undefined {
  if (resource.apiVersion === CALICO_V3) return resource;
  const item = toItem(resource, { usePodCIDR: false });
  if (item === undefined) return undefined;
  const { name, namespace } = item.subject ?? item;
  for (const issue of item.issues ?? []) warnings.push(`${resource.kind} ${namespace}/${name}: ${issue.message}`);
  if (item.kind === "KubernetesNetworkPolicy" && item.value !== undefined) {
    const { metadata } = item.value;
    const labels = metadata.labels ?? {};
    // A Calico policy has no field for the manifest's rule numbers.
    const { annotations: _ruleCounts, ...spec } = item.value.spec as Record<string, unknown>;
    return {
      ...item.value,
      spec,
      kind: "NetworkPolicy",
      metadata: { name: KUBERNETES_POLICY_PREFIX + name, namespace, ...(Object.keys(labels).length > 0 && { labels }) },
    };
  }
  if (item.kind === "Profile" || item.kind === "WorkloadEndpoint" || item.kind === "Node") return item.value;
  warnings.push(`${resource.kind} ${namespace}/${name} was skipped: the etcd datastore does not support this kind`);
  return undefined;
}
