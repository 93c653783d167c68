import type { DatastoreWriter } from "@bulrush/datastore";
import type { EndpointSliceResource } from "@bulrush/model";
import { type TyphaEndpoint, typhaEndpoints } from "./typha-endpoints.ts";

/** The Kubernetes Service through which clients discover Typha. */
export interface TyphaService {
  readonly namespace: string;
  readonly serviceName: string;
  readonly portName: string;
}

/**
 * Lists the ready Typha replicas from the Service's EndpointSlices. Returns an empty list if the Service does not
 * exist.
 *
 * @throws DatastoreError if the list request fails.
 */
export async function listTyphas(
  reader: Pick<DatastoreWriter, "list">,
  { namespace, ...service }: TyphaService,
  signal: AbortSignal,
): Promise<readonly TyphaEndpoint[]> {
  const slices: EndpointSliceResource[] = [];
  const request = { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", namespace };
  for await (const page of reader.list(request, signal))
    for (const { resource } of page) slices.push(resource as EndpointSliceResource);
  return typhaEndpoints(slices, service);
}
