import { messageOf } from "@bulrush/base";
import { kubeBinaries } from "../harness/kube/binaries.ts";
import { EtcdStore } from "../harness/lab/etcd-store.ts";
import { KubernetesStore } from "../harness/lab/kubernetes-store.ts";
import { directoryStore, type LabStore } from "../harness/lab/store.ts";
import type { DemoDatastore } from "./arguments.ts";

/** Returns an error message if the datastore's server binaries are missing, otherwise undefined. */
export function checkDatastoreBinaries(datastore: DemoDatastore): string | undefined {
  if (datastore === "file") return undefined;
  try {
    kubeBinaries();
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** Starts the datastore in the demo's network namespace. The caller must stop it. */
export async function openStore(datastore: DemoDatastore, directory: string): Promise<LabStore> {
  if (datastore === "kubernetes") return KubernetesStore.start();
  if (datastore === "etcdv3") return EtcdStore.start();
  return directoryStore(directory);
}
