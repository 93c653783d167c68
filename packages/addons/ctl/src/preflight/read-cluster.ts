import { closing, hasCode, systemClock } from "@bulrush/base";
import type { DatastoreConfig, KubernetesDatastoreConfig } from "@bulrush/datastore";
import { loadManifests } from "@bulrush/datastore/manifests";
import { type Collection, listAll, openTransport } from "@bulrush/kube";
import { applyDefaults, KINDS, type Resource } from "@bulrush/model";
import type { V1ConfigMap, V1Container, V1DaemonSet, V1Node } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { convertManifests, type ManifestInput, NO_FILE } from "../input/manifests.ts";
import { listResources } from "../store/list-resources.ts";
import { withWriterOf } from "../store/with-writer.ts";

/** Timeout of each list of Nodes, DaemonSets or ConfigMaps. */
const LIST_TIMEOUT_MS = 60_000;

/** Kinds that no check reads. A cluster has an IPAM handle for each pod. */
const UNUSED_KINDS = /^(IPAMBlock|IPAMHandle|BlockAffinity|BGPFilter|CalicoNodeStatus|KubeControllersConfiguration)/;

/** The converted resources of a datastore or of manifests. */
export interface PolicyInput extends ManifestInput {
  /** The resources of etcd or Kubernetes before defaulting. Absent for manifests. */
  readonly stored?: readonly Resource[];
}

/** Reads and converts a datastore's resources. Throws a coded error if a served kind cannot be listed. */
export async function readDatastore(config: DatastoreConfig, io: CommandIo): Promise<PolicyInput> {
  if (config.type === "file") return convertManifests(await loadManifests(config.directory), io);
  if (io.err.terminal) await io.err.write("Reading the datastore...\n").then(() => io.err.flush());
  const kinds = KINDS.filter(({ kind }) => !UNUSED_KINDS.test(kind));
  const malformed = new Set<string>();
  const stored = await withWriterOf(config, (writer, signal) =>
    listResources(writer, kinds, undefined, signal, true, malformed),
  );
  const resources = stored.map((resource) => ({ resource: applyDefaults(resource), source: NO_FILE }));
  const problems = [...malformed].map((message) => ({ severity: "error" as const, message }));
  return { ...convertManifests({ resources, problems }, io), stored };
}

/** Lists a collection. A type that the API server does not serve has no objects. */
export async function listCollection<T>(
  config: KubernetesDatastoreConfig,
  collection: Collection,
  read: (object: T) => T = (object) => object,
): Promise<T[]> {
  using transport = closing(await openTransport(config, systemClock({ keepAlive: true })));
  const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
  try {
    return (await listAll(transport, collection, signal, (object) => read(object as T))).items;
  } catch (error) {
    if (signal.aborted) throw inputError(`Timed out listing ${collection.plural}`, error);
    if (!hasCode(error, "KUBE_NOT_FOUND")) throw error;
    return [];
  }
}

/** Lists KubeVirt's migrations. Without permission there are none, and the machines' pods are the only evidence. */
export async function readMigrations(config: KubernetesDatastoreConfig): Promise<Resource[]> {
  const collection = { apiVersion: "kubevirt.io/v1", plural: "virtualmachineinstancemigrations" };
  return listCollection<Resource>(config, collection).catch((error: unknown) => {
    if (hasCode(error, "KUBE_UNAUTHORIZED")) return [];
    throw error;
  });
}

/** Lists the Nodes, with the status and annotations that the datastore drops. Throws a coded error on failure. */
export function readNodes(config: KubernetesDatastoreConfig): Promise<V1Node[]> {
  return listCollection<V1Node>(config, { apiVersion: "v1", plural: "nodes" }, (node) => {
    // These are most of a Node, and the initialize hook has little memory.
    delete node.metadata?.managedFields;
    delete node.status?.images;
    return node;
  });
}

/** A container of a DaemonSet. */
export interface NodeContainer {
  /** "DaemonSet NAMESPACE/NAME", for messages. */
  readonly owner: string;
  readonly daemonSet: V1DaemonSet;
  readonly container: V1Container;
  /** The container's command and arguments, separated by spaces. */
  readonly commandLine: string;
  /** Returns the data of a ConfigMap in the DaemonSet's namespace, or {} if it does not exist. */
  configMap(name: string): Promise<Readonly<Record<string, string>>>;
}

/** Lists the containers of all DaemonSets. Throws a coded error if they cannot be listed. */
export async function readNodeContainers(config: KubernetesDatastoreConfig): Promise<readonly NodeContainer[]> {
  const daemonSets = await listCollection<V1DaemonSet>(config, { apiVersion: "apps/v1", plural: "daemonsets" });
  return daemonSets.flatMap((daemonSet) => {
    const { namespace = "", name: daemonSetName } = daemonSet.metadata ?? {};
    const configMap = async (name: string): Promise<Readonly<Record<string, string>>> =>
      (await listCollection<V1ConfigMap>(config, { apiVersion: "v1", plural: "configmaps", namespace, name }))[0]
        ?.data ?? {};
    return (daemonSet.spec?.template.spec?.containers ?? []).map((container) => ({
      owner: `DaemonSet ${namespace}/${daemonSetName}`,
      daemonSet,
      container,
      commandLine: [...(container.command ?? []), ...(container.args ?? [])].join(" "),
      configMap,
    }));
  });
}

/** The environment of a container. */
export interface ContainerEnv {
  readonly owner: string;
  readonly values: Readonly<Record<string, string>>;
  /** Variables whose values come from a Secret or a pod field. Secrets are never read. */
  readonly unresolved: readonly string[];
  /** The Secrets from which the container takes whole sets of variables. */
  readonly secrets: readonly string[];
}

/** Resolves the environment of each container with this name, in the kubelet's order of precedence. */
export async function readEnvs(containers: readonly NodeContainer[], containerName: string): Promise<ContainerEnv[]> {
  const envs: ContainerEnv[] = [];
  for (const node of containers) {
    const { owner, container } = node;
    if (container.name !== containerName) continue;
    const values = new Map<string, string>();
    const unresolved: string[] = [];
    for (const { configMapRef, prefix = "" } of container.envFrom ?? []) {
      const data = configMapRef?.name ? await node.configMap(configMapRef.name) : {};
      for (const [name, value] of Object.entries(data)) values.set(prefix + name, value);
    }
    for (const { name, value = "", valueFrom } of container.env ?? []) {
      const reference = valueFrom?.configMapKeyRef;
      if (reference) values.set(name, (await node.configMap(reference.name ?? ""))[reference.key] ?? "");
      else if (valueFrom) unresolved.push(name);
      else values.set(name, value);
    }
    const secrets = (container.envFrom ?? []).flatMap(({ secretRef }) => secretRef?.name ?? []);
    envs.push({ owner, values: Object.fromEntries(values), unresolved, secrets });
  }
  return envs;
}
