import type { DatastoreWriter } from "@bulrush/datastore";
import type { EndpointSliceResource } from "@bulrush/model";
import type { TyphaConfig } from "../config/typha-table.ts";
import { type TyphaReplica, typhaReplicas } from "./typha-endpoints.ts";

/** The Kubernetes Service through which clients discover Typha. */
export interface TyphaService {
  /** Lists the replicas in any state, or none if the Service does not exist. Rejects if the request fails. */
  list(signal: AbortSignal): Promise<readonly TyphaReplica[]>;
  close(): Promise<void>;
}

/** Reads the Service's EndpointSlices. Calls `open` at the first `list`, and again after it has failed. */
export function typhaService(config: TyphaConfig, open: (() => Promise<DatastoreWriter>) | undefined): TyphaService {
  const request = { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", namespace: config.K8sNamespace };
  let opening: Promise<DatastoreWriter> | undefined;
  return {
    async list(signal) {
      if (open === undefined) throw new Error("No Kubernetes API is configured");
      const reader = await (opening ??= open().catch((error: unknown) => {
        opening = undefined;
        throw error;
      }));
      const slices: EndpointSliceResource[] = [];
      for await (const page of reader.list(request, signal))
        for (const { resource } of page) slices.push(resource as EndpointSliceResource);
      return typhaReplicas(slices, { serviceName: config.K8sServiceName, portName: config.K8sPortName });
    },
    async close() {
      await (await opening?.catch(() => undefined))?.close();
    },
  };
}
