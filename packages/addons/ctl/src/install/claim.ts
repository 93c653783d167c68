/**
 * The claim of the manager's volume. It outlasts the release, and neither its class nor its size can be rolled back, so
 * a hook creates it instead of Helm.
 */
import { docsLink } from "@bulrush/base/docs";
import { parseQuantity } from "@bulrush/convert";
import { CoreV1Api, PatchStrategy, setHeaderOptions } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, request } from "../cluster/connection.ts";
import { inputError } from "../errors.ts";
import { connect, HOOK_FIELD_MANAGER, requestIfFound } from "./kubernetes.ts";

const NAME = "bulrush-manager";
const DEFAULT_SIZE = "10Gi";

interface ClaimOptions {
  readonly namespace: string;
  /** "create" accepts any existing claim, as a rollback must. "update" also checks its class and enlarges it. */
  readonly mode: "create" | "update";
  /** Undefined selects the default StorageClass, or keeps the class of an existing claim. */
  readonly className: string | undefined;
  /** A Kubernetes quantity. Undefined requests 10Gi, or keeps the size of an existing claim. */
  readonly size: string | undefined;
}

/**
 * Creates the claim if it is missing. Never shrinks it.
 * @throws CtlError if a request fails, or if the claim to update is being deleted or has another class.
 */
export async function ensureClaim(io: CommandIo, { namespace, mode, className, size }: ClaimOptions): Promise<void> {
  const core = (await connect(kubernetesSettings(io))).makeApiClient(CoreV1Api);
  const id = { namespace, name: NAME };
  const subject = `PersistentVolumeClaim ${namespace}/${NAME}`;
  async function write(body: object, strategy: PatchStrategy, result: string): Promise<void> {
    const patch = { ...id, body, fieldManager: HOOK_FIELD_MANAGER };
    const headers = setHeaderOptions("Content-Type", strategy);
    await request(`write ${subject}`, core.patchNamespacedPersistentVolumeClaim(patch, headers));
    await io.out.write(`${subject} ${result}\n`);
  }

  const claim = await requestIfFound(`get ${subject}`, core.readNamespacedPersistentVolumeClaim(id));
  if (claim === undefined) {
    const metadata = { name: NAME, labels: { "app.kubernetes.io/name": "bulrush" } };
    const resources = { requests: { storage: size ?? DEFAULT_SIZE } };
    const spec = { accessModes: ["ReadWriteOnce"], storageClassName: className, resources };
    // RBAC can restrict the creations of server-side apply by name, unlike those of a POST.
    const body = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec };
    return write(body, PatchStrategy.ServerSideApply, "created");
  }
  if (mode === "create") return;

  // The Job retries, and creates a new claim once this one is gone.
  if (claim.metadata?.deletionTimestamp !== undefined)
    throw inputError(`${subject} is being deleted. Delete the manager's pod if it still uses the claim, and try again`);
  const currentClass = claim.spec?.storageClassName;
  if (className !== undefined && currentClass !== undefined && className !== currentClass)
    throw inputError(
      `manager.storage.className cannot change from ${currentClass}. Delete ${subject} first: see ${docsLink("how-to/storage.md#change-the-storage")}`,
    );
  const currentSize = claim.spec?.resources?.requests?.["storage"] ?? "0";
  // The API server explains an invalid size.
  const grows = size !== undefined && (parseQuantity(size) ?? Infinity) > (parseQuantity(currentSize) ?? 0);
  const spec = { storageClassName: className, ...(grows && { resources: { requests: { storage: size } } }) };
  await write({ spec }, PatchStrategy.MergePatch, grows ? "enlarged" : "kept");
}
