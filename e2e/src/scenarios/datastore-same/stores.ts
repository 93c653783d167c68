import { join } from "node:path";
import { type Clock, messageOf, sleep, systemClock } from "@bulrush/base";
import {
  applyResource,
  type CalicoGroupVersion,
  datastoreCodeOf,
  type DatastoreConfig,
  type DatastoreDriver,
  type DatastoreWriter,
  ensureInitialized,
  openDatastore,
  openDatastoreWriter,
} from "@bulrush/datastore";
import { resourceIdOf } from "@bulrush/convert";
import { CALICO_CRD_V1, CALICO_V3, type Resource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import type { KubeAdmin } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { toEtcdResource } from "../../harness/lab/etcd-store.ts";
import { toKubeObject, putObject, removeObject } from "../../harness/lab/kubernetes-store.ts";
import type { Mode } from "./modes.ts";
import type { Change } from "./script.ts";
import { CRDS } from "../../harness/paths.ts";

const CLOCK: Clock = systemClock({ keepAlive: true });
const NEVER = new AbortController().signal;
const REQUEST_TIMEOUT_MS = 60_000;
/** Period after a server restart during which failed writes are retried. */
const RECOVERY_MS = 90_000;
/** Kinds that the Kubernetes datastore derives from other objects, and that cannot be written directly. */
const DERIVED_KINDS: ReadonlySet<string> = new Set(["Profile", "WorkloadEndpoint"]);

/** The ClusterInformation fields with which every datastore is initialized. */
export const CLUSTER = {
  calicoVersion: "v3.32.0",
  clusterType: "lab",
  clusterGUID: "0123456789abcdef0123456789abcdef",
} as const;

/** Kinds whose lifecycle needs a controller or kubelet. The harness performs those steps itself. */
const CLUSTER_KINDS: ReadonlySet<string> = new Set(["Namespace", "Node", "Pod"]);

/** One of the datastores that the scenario writes to and compares. */
export interface ComparedStore {
  readonly name: string;
  readonly mode: Mode;
  readonly config: DatastoreConfig;
  /** Driver for the syncers that watch the datastore throughout the run. */
  readonly driver: DatastoreDriver;
  /** Applies changes to different resources concurrently. */
  apply(changes: readonly Change[]): Promise<void>;
}

/** The datastores under comparison and their lifecycle controls. */
export interface ComparedStores {
  readonly stores: readonly ComparedStore[];
  /** The file datastore, which is the baseline for comparisons. */
  readonly file: ComparedStore;
  /** Restarts etcd and the API server and compacts their revision history. */
  readonly interrupt: () => Promise<void>;
  readonly stop: () => Promise<void>;
}

/**
 * Starts the datastores under comparison:
 *
 * - A directory of manifests.
 * - etcd, with Calico resources and the copies that Calico's controllers would make of Kubernetes resources.
 * - An API server, with Calico resources in both crd.projectcalico.org/v1 and projectcalico.org/v3.
 */
export async function startStores(): Promise<ComparedStores> {
  const directory = tempDirectory();
  const [etcd, kube] = await Promise.all([EtcdServer.start(), KubeServer.start()]);
  for (const group of ["crd.projectcalico.org", "projectcalico.org", "policy.networking.k8s.io"])
    await kube.admin.installCrds(join(CRDS, group));
  const configForGroup = (apiGroup: CalicoGroupVersion): DatastoreConfig => ({
    type: "kubernetes",
    kubeconfig: [kube.kubeconfig],
    apiGroup,
    qps: 200,
  });
  const closers: (() => Promise<void>)[] = [];
  let recoversUntilMs = 0;
  const isRecovering = (): boolean => CLOCK.monotonicMs() < recoversUntilMs;
  const open = async (
    name: string,
    mode: Mode,
    config: DatastoreConfig,
    writeChange: (writer: DatastoreWriter, change: Change) => Promise<void>,
  ): Promise<ComparedStore> => {
    const writer = await openDatastoreWriter(config, { clock: CLOCK });
    await ensureInitialized(writer, {
      version: CLUSTER.calicoVersion,
      clusterType: CLUSTER.clusterType,
      clock: CLOCK,
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
      newGuid: () => CLUSTER.clusterGUID,
    });
    const driver = await openDatastore(config, { clock: CLOCK });
    closers.push(
      () => driver.close(),
      () => writer.close(),
    );
    const apply = async (changes: readonly Change[]): Promise<void> => {
      await Promise.all(changes.map((item) => retryWhileRecovering(() => writeChange(writer, item), isRecovering)));
    };
    return { name, mode, config, driver, apply };
  };
  const file = await open("a directory", "file", { type: "file", directory }, writeAsIs);
  const stores = [
    file,
    await open("etcd", "etcdv3", { type: "etcdv3", endpoints: [etcd.endpoint] }, writeCopy),
    await open(CALICO_CRD_V1, "kubernetes", configForGroup(CALICO_CRD_V1), writeCalico),
    await open(CALICO_V3, "kubernetes", configForGroup(CALICO_V3), (writer, change) =>
      isCalico(change) ? writeCalico(writer, change) : writeNative(writer, kube.admin, change),
    ),
  ];
  return {
    stores,
    file,
    interrupt: async () => {
      await Promise.all([etcd.daemon.restart(), kube.apiserver.kill()]);
      await Promise.all([etcd.compact(), kube.etcd.compact()]);
      await kube.apiserver.restart();
      recoversUntilMs = CLOCK.monotonicMs() + RECOVERY_MS;
    },
    stop: async () => {
      for (const close of closers) await close();
      await Promise.all([etcd.stop(), kube.stop()]);
    },
  };
}

/** Retries a write while the servers recover. "Not found" on a retry means that an earlier delete succeeded. */
async function retryWhileRecovering(work: () => Promise<void>, isRecovering: () => boolean): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (
        attempt > 1 &&
        datastoreCodeOf(error) === "DATASTORE_NOT_FOUND" &&
        messageOf(error).endsWith("does not exist")
      )
        return;
      if (!isRecovering()) throw error;
      await sleep(CLOCK, 200, NEVER);
    }
  }
}

function isCalico({ after, before }: Change): boolean {
  return (after ?? before)?.apiVersion === CALICO_V3;
}

async function write(
  writer: DatastoreWriter,
  after: Resource | undefined,
  before: Resource | undefined,
): Promise<void> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  if (after !== undefined) await applyResource(writer, after, signal);
  else if (before !== undefined) await writer.delete(resourceIdOf(before), undefined, signal);
}

function writeAsIs(writer: DatastoreWriter, { after, before }: Change): Promise<void> {
  return write(writer, after, before);
}

/**
 * Writes a resource's etcd copy. Deletes the old copy if the name changed, as it does when a pod moves to another node.
 */
async function writeCopy(writer: DatastoreWriter, { after, before }: Change): Promise<void> {
  const [copy, old] = [after, before].map((resource) =>
    resource === undefined ? undefined : toEtcdResource(resource, []),
  );
  const isRenamed = copy !== undefined && old !== undefined && copy.metadata.name !== old.metadata.name;
  if (isRenamed) await write(writer, undefined, old);
  await write(writer, copy, old);
}

async function writeCalico(writer: DatastoreWriter, change: Change): Promise<void> {
  const { after, before } = change;
  const kind = (after ?? before)?.kind ?? "";
  if (isCalico(change) && !DERIVED_KINDS.has(kind)) await write(writer, after, before);
}

async function writeNative(writer: DatastoreWriter, admin: KubeAdmin, { after, before }: Change): Promise<void> {
  // Replace the whole object, because a patch would keep defaults that were applied to the previous version.
  if (!CLUSTER_KINDS.has((after ?? before)?.kind ?? "")) return write(writer, after, before);
  // Re-create the object when its status changes, because a status patch would keep removed fields.
  const isNew = before === undefined || JSON.stringify(after?.["status"]) !== JSON.stringify(before["status"]);
  if (before !== undefined && (after === undefined || isNew)) await removeObject(admin, toKubeObject(before));
  if (after !== undefined) await putObject(admin, toKubeObject(after));
}
