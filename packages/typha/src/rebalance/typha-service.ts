import type { KubeTransport } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { SERVICE_NAME_LABEL } from "@bulrush/model";
import type { TyphaConfig } from "../config/typha-table.ts";
import { type TyphaReplica, typhaReplicas } from "./typha-endpoints.ts";

/** The Kubernetes Service through which clients discover Typha. */
export interface TyphaService {
  /** Lists the replicas in any state, or none if the Service does not exist. Rejects if the request fails. */
  list(signal: AbortSignal): Promise<readonly TyphaReplica[]>;
  close(): Promise<void>;
}

/** A connection to the API server. It has its own rate limit, so that token reviews cannot delay discovery. */
export type ServiceTransport = Pick<KubeTransport, "fetch" | "close">;

/** Reads the Service's EndpointSlices. Calls `open` at the first `list`, and again after it has failed. */
export function typhaService(config: TyphaConfig, open: (() => Promise<ServiceTransport>) | undefined): TyphaService {
  const { K8sNamespace: namespace, K8sServiceName: serviceName, K8sPortName: portName } = config;
  const labelSelector = `${SERVICE_NAME_LABEL}=${serviceName}`;
  let opening: Promise<ServiceTransport> | undefined;
  return {
    async list(signal) {
      if (open === undefined) throw new Error("No Kubernetes API is configured");
      opening ??= open().catch((error: unknown) => {
        opening = undefined;
        throw error;
      });
      const transport = await opening;
      const options = { op: `List endpointslices ${namespace}`, signal };
      const api = await typedApi((request) => transport.fetch(request), "DiscoveryV1Api", options);
      const { items } = await api.listNamespacedEndpointSlice({ namespace, labelSelector });
      return typhaReplicas(items, { serviceName, portName });
    },
    async close() {
      const transport = await opening?.catch(() => undefined);
      transport?.close();
    },
  };
}
