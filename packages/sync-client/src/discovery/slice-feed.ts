import type { Clock } from "@bulrush/base";
import {
  followChanges,
  type KubeSettings,
  type KubeTransport,
  listAll,
  type ObjectEvent,
  openTransport,
} from "@bulrush/kube";
import { type EndpointSliceResource, isObject, SERVICE_NAME_LABEL } from "@bulrush/model";
import type { SliceEvent, SliceFeed } from "./service-servers.ts";

interface SliceFeedOptions {
  readonly kube: KubeSettings;
  readonly namespace: string;
  readonly serviceName: string;
  readonly clock: Clock;
}

/** Lists and watches the EndpointSlices of one Service. Connects on first use; requests fail with a KubeError. */
export function sliceFeed({ kube, namespace, serviceName, clock }: SliceFeedOptions): SliceFeed & { close(): void } {
  const labelSelector = `${SERVICE_NAME_LABEL}=${serviceName}`;
  const collection = { apiVersion: "discovery.k8s.io/v1", plural: "endpointslices", namespace, labelSelector };
  let transport: KubeTransport | undefined;
  const connect = async (): Promise<KubeTransport> => (transport ??= await openTransport(kube, clock));
  return {
    async list(signal) {
      const { items, revision } = await listAll(await connect(), collection, signal, (object) => object);
      return { slices: items.filter(isSlice), revision };
    },
    async *watch(revision, signal) {
      for await (const events of followChanges(await connect(), collection, { revision, signal, clock }))
        yield events.map(toSliceEvent);
    },
    close: () => transport?.close(),
  };
}

function toSliceEvent({ type, object }: ObjectEvent): SliceEvent {
  if (!isSlice(object)) throw new Error("Received an invalid EndpointSlice");
  return type === "deleted" ? { type, name: object.metadata.name } : { type: "set", slice: object };
}

function isSlice(value: unknown): value is EndpointSliceResource {
  if (!isObject(value) || !isObject(value["metadata"]) || typeof value["metadata"]["name"] !== "string") return false;
  // An EndpointSlice's `endpoints` and `ports` are null while the Service has no pods.
  return [value["endpoints"] ?? [], value["ports"] ?? []].every((list) => Array.isArray(list) && list.every(isObject));
}
