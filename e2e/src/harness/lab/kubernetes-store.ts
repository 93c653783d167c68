import { join } from "node:path";
import { convertResources } from "@bulrush/convert";
import { CALICO_V3, isObject, type Resource } from "@bulrush/model";
import { KubeResponseError, type KubeAdmin, type KubeObject } from "../kube/kube-admin.ts";
import { KubeServer, type KubeOptions } from "../kube/kube-server.ts";
import { withBuiltIn } from "./built-in.ts";
import type { LabStore, StoreSyncResult } from "./store.ts";
import { CRDS } from "../paths.ts";

/** The resource kinds that the Felix syncer watches. */
const SYNCED_KINDS: readonly (readonly [apiVersion: string, kind: string])[] = [
  ["v1", "Namespace"],
  ["v1", "ServiceAccount"],
  ["v1", "Node"],
  ["v1", "Pod"],
  ["v1", "Service"],
  ["discovery.k8s.io/v1", "EndpointSlice"],
  ["networking.k8s.io/v1", "NetworkPolicy"],
  ["policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy"],
  [CALICO_V3, "BGPConfiguration"],
  [CALICO_V3, "BGPPeer"],
  [CALICO_V3, "ClusterInformation"],
  [CALICO_V3, "FelixConfiguration"],
  [CALICO_V3, "GlobalNetworkPolicy"],
  [CALICO_V3, "GlobalNetworkSet"],
  [CALICO_V3, "HostEndpoint"],
  [CALICO_V3, "IPAMBlock"],
  [CALICO_V3, "IPPool"],
  [CALICO_V3, "NetworkPolicy"],
  [CALICO_V3, "NetworkSet"],
  [CALICO_V3, "StagedGlobalNetworkPolicy"],
  [CALICO_V3, "StagedKubernetesNetworkPolicy"],
  [CALICO_V3, "StagedNetworkPolicy"],
  [CALICO_V3, "Tier"],
];

/** HTTP status of a validation failure, including a change to an immutable field. */
const HTTP_UNPROCESSABLE = 422;

/**
 * A test datastore backed by a real kube-apiserver. No scheduler, kubelet or controller runs, so Pod resources must
 * already include their node and IP addresses.
 *
 * Invariant: `#written` has every object that was written and not yet deleted, with its JSON text.
 */
export class KubernetesStore implements LabStore {
  readonly server: KubeServer;
  readonly typhaEnv: Readonly<Record<string, string>>;
  readonly #written = new Map<string, { readonly object: KubeObject; readonly text: string }>();

  private constructor(server: KubeServer) {
    this.server = server;
    this.typhaEnv = {
      DATASTORE_TYPE: "kubernetes",
      KUBECONFIG: server.kubeconfig,
      CALICO_API_GROUP: CALICO_V3,
    };
  }

  /**
   * Starts an API server and installs the Calico and ClusterNetworkPolicy CRDs.
   *
   * @throws Error with build instructions if the binaries are missing.
   */
  static async start(options: KubeOptions = {}): Promise<KubernetesStore> {
    const server = await KubeServer.start(options);
    const store = new KubernetesStore(server);
    try {
      await store.initialize();
    } catch (error) {
      await server.stop();
      throw error;
    }
    return store;
  }

  /** Prepares an empty cluster. */
  async initialize(): Promise<void> {
    this.#written.clear();
    await this.server.admin.installCrds(join(CRDS, "projectcalico.org"));
    await this.server.admin.installCrds(join(CRDS, "policy.networking.k8s.io"));
  }

  async sync(resources: readonly Resource[]): Promise<StoreSyncResult> {
    const { admin } = this.server;
    const rejected: string[] = [];
    const desired = new Map<string, KubeObject>();
    for (const object of withNamespaces(withBuiltIn(resources)).map(toKubeObject))
      desired.set(identityOf(object), object);
    for (const [id, { object }] of [...this.#written].reverse()) {
      if (desired.has(id)) continue;
      await removeObject(admin, object);
      this.#written.delete(id);
    }
    for (const [id, object] of desired) {
      const text = JSON.stringify(object);
      if (this.#written.get(id)?.text === text) continue;
      try {
        await putObject(admin, object);
        this.#written.set(id, { object, text });
      } catch (error) {
        if (!(error instanceof KubeResponseError)) throw error;
        rejected.push(error.message);
      }
    }
    const { updates, problems } = convertResources(await this.list());
    return { updates, problems: [...rejected, ...problems.map(({ message }) => message)] };
  }

  /** Lists the resources that the Felix syncer watches, independently of the datastore driver under test. */
  list(): Promise<Resource[]> {
    return listResources(this.server.admin);
  }

  stop(): Promise<void> {
    return this.server.stop();
  }
}

/** Lists the resources that the Felix syncer watches. Calico's kinds must be served as `projectcalico.org/v3`. */
async function listResources(admin: KubeAdmin): Promise<Resource[]> {
  const lists = await Promise.all(
    SYNCED_KINDS.map(async ([apiVersion, kind]) => {
      const items = await admin.list(apiVersion, kind);
      return items.map((item) => ({ ...item, apiVersion, kind }) as unknown as Resource);
    }),
  );
  return lists.flat();
}

/**
 * Matches the validation error that occurs when server-side apply removes all fields of a nested object and leaves
 * null, for example when `subject.namespaces` changes to `subject.pods`.
 */
const NULL_FIELD_ERROR = /Invalid value: "?null"?/;

/**
 * Creates or updates an object, including Pod and Node status. Recreates the object if a Pod update is invalid or if
 * server-side apply leaves a null field.
 */
export async function putObject(admin: KubeAdmin, object: KubeObject): Promise<void> {
  const { status, ...rest } = object;
  try {
    await admin.apply(rest as KubeObject);
  } catch (error) {
    if (!(error instanceof KubeResponseError && error.status === HTTP_UNPROCESSABLE)) throw error;
    if (object.kind !== "Pod" && !NULL_FIELD_ERROR.test(error.message)) throw error;
    await admin.delete(object);
    await admin.apply(rest as KubeObject);
  }
  const hasStatus = object.apiVersion === "v1" && (object.kind === "Pod" || object.kind === "Node");
  if (hasStatus && status !== undefined) await admin.patch(object, { status }, "status");
}

/** Deletes an object immediately. Also clears a Namespace's finalizers, because no controller runs to do it. */
export async function removeObject(admin: KubeAdmin, object: KubeObject): Promise<void> {
  const existed = await admin.delete(object);
  if (!existed || object.kind !== "Namespace") return;
  const path = `/api/v1/namespaces/${object.metadata.name ?? ""}/finalize`;
  const { apiVersion, kind, metadata } = object;
  const response = await admin.request("PUT", path, { apiVersion, kind, metadata, spec: { finalizers: [] } });
  if (response.status >= 300 && response.status !== 404) throw new KubeResponseError(`PUT ${path}`, response);
}

function identityOf({ apiVersion, kind, metadata }: KubeObject): string {
  return `${apiVersion} ${kind} ${metadata.namespace ?? ""}/${metadata.name ?? ""}`;
}

/** Moves Namespaces to the front and adds undeclared ones. The API server rejects objects in a missing namespace. */
function withNamespaces(resources: readonly Resource[]): Resource[] {
  const isNamespace = ({ apiVersion, kind }: Resource): boolean => apiVersion === "v1" && kind === "Namespace";
  const declared = resources.filter(isNamespace);
  const names = new Set(declared.map(({ metadata }) => metadata.name));
  const used = new Set(resources.flatMap(({ metadata }) => metadata.namespace ?? []));
  const implicit = [...used]
    .filter((name) => name !== "" && !names.has(name))
    .map((name): Resource => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } }));
  return [...declared, ...implicit, ...resources.filter((resource) => !isNamespace(resource))];
}

/** Prepares a resource for the API server by removing server-assigned metadata and filling in required Pod fields. */
export function toKubeObject(resource: Resource): KubeObject {
  const { uid: _, resourceVersion: __, creationTimestamp: ___, ...metadata } = resource.metadata;
  const object = { ...resource, metadata: { ...metadata } } as unknown as KubeObject;
  if (object.apiVersion !== "v1" || object.kind !== "Pod") return object;
  return {
    ...object,
    spec: podSpec(object["spec"]),
    ...(isObject(resource.status) && { status: podStatus(resource.status) }),
  };
}

function podSpec(spec: unknown): unknown {
  const fields = isObject(spec) ? spec : {};
  const { containers } = fields;
  const list = Array.isArray(containers) && containers.length > 0 ? containers : [{ name: "main" }];
  return {
    ...fields,
    containers: list.map((container: unknown) => ({
      image: "registry.invalid/none",
      ...(isObject(container) ? container : {}),
    })),
  };
}

/** Fills in `podIP` or `podIPs` from the other field. The API server requires `podIP` to match `podIPs[0]`. */
function podStatus(status: Readonly<Record<string, unknown>>): unknown {
  const { podIPs, podIP } = status;
  const first: unknown = Array.isArray(podIPs) ? podIPs[0] : undefined;
  if (podIP === undefined && isObject(first)) return { ...status, podIP: first["ip"] };
  if (podIPs === undefined && typeof podIP === "string" && podIP !== "") return { ...status, podIPs: [{ ip: podIP }] };
  return status;
}
