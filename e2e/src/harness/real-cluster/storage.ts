import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "./cluster.ts";

/**
 * Adds a default StorageClass with one volume, which the chart then claims for the manager. Every node sees the
 * volume's directory, so it follows the pod as a network volume does.
 */
export async function addDefaultStorage(cluster: Cluster): Promise<void> {
  const path = join(cluster.directory, "volume");
  mkdirSync(path);
  // The kubelet does not apply a pod's fsGroup to a host path.
  chmodSync(path, 0o777);
  await cluster.apply(
    {
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: { name: "shared", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
      provisioner: "kubernetes.io/no-provisioner",
    },
    {
      apiVersion: "v1",
      kind: "PersistentVolume",
      metadata: { name: "shared" },
      spec: {
        storageClassName: "shared",
        capacity: { storage: "100Gi" },
        accessModes: ["ReadWriteOnce"],
        hostPath: { path },
      },
    },
  );
}
