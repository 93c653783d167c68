import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { TENANT_KINDS } from "./generator.ts";
import { CANARY_POLICY, kubernetesPolicy, TENANT } from "./resources.ts";

/** Write access to a datastore. */
export interface Writer {
  create(object: KubeObject, options?: { dryRun: boolean }): Promise<unknown>;
  /** Replaces the fields that `object` has. */
  update(object: KubeObject): Promise<unknown>;
  delete(object: KubeObject): Promise<unknown>;
  close(): void;
}

/** Returns a writer that keeps each object in its own file. It does not support dry runs. */
export function directoryWriter(directory: string): Writer {
  const fileOf = ({ kind, metadata }: KubeObject): string =>
    join(directory, `${kind}-${metadata.namespace}-${metadata.name?.slice(0, 63)}.json`);
  const write = (object: KubeObject) => Promise.resolve(writeManifest(fileOf(object), JSON.stringify(object)));
  return {
    create: write,
    update: write,
    delete: (object) => Promise.resolve(rmSync(fileOf(object))),
    close() {},
  };
}

/** Returns a writer with the administrator's rights. It updates only the status of pods. */
export function adminWriter({ admin }: KubeServer): Writer {
  return {
    create: (object) => admin.create(object),
    update(pod) {
      const { podIPs } = pod["status"] as { podIPs: { ip: string }[] };
      return admin.patch(pod, { status: { podIP: podIPs[0]?.ip, podIPs } }, "status");
    },
    delete: (object) => admin.delete(object),
    close() {},
  };
}

/** Creates a ServiceAccount with a Role in the tenant's namespace, and returns a writer that uses its token. */
export async function tenantWriter(server: KubeServer): Promise<Writer> {
  const { admin } = server;
  const metadata = { name: "tenant", namespace: TENANT };
  const apiGroup = "rbac.authorization.k8s.io";
  const rules = [{ apiGroups: ["*"], verbs: ["*"], resources: TENANT_KINDS.map(({ plural }) => plural) }];
  await admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata });
  await admin.create({ apiVersion: `${apiGroup}/v1`, kind: "Role", metadata, rules });
  await admin.create({
    apiVersion: `${apiGroup}/v1`,
    kind: "RoleBinding",
    metadata,
    roleRef: { apiGroup, kind: "Role", name: metadata.name },
    subjects: [{ kind: "ServiceAccount", ...metadata }],
  });
  const client = server.clientFor(await admin.createToken(TENANT, metadata.name));
  await waitFor("the tenant's Role is in effect", () => client.dryRun(kubernetesPolicy("probe", {})));
  await assert.rejects(client.dryRun(CANARY_POLICY), { status: 403 });
  return {
    async create({ status, ...object }, options) {
      await createDespiteTimeout(() => client.create(object, options));
      // No kubelet runs, so the administrator reports the pod's address.
      if (status !== undefined && options?.dryRun !== true) await admin.patch(object, { status }, "status");
    },
    update: (object) => client.patch(object, object),
    delete: (object) => client.delete(object),
    close: () => client.close(),
  };
}

/**
 * Creates an object, retrying once if the API server times out (504). The first request may have stored the object, so
 * a conflict (409) on the retry counts as success.
 */
async function createDespiteTimeout(create: () => Promise<unknown>): Promise<void> {
  for (const tolerated of [504, 409]) {
    try {
      await create();
      return;
    } catch (error) {
      if (!(error instanceof KubeResponseError) || error.status !== tolerated) throw error;
    }
  }
}
