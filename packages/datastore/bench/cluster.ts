import { networkPolicy } from "./network-policy.ts";
import { namespace, NAMESPACES, type Placement, placementOf } from "./placement.ts";
import { pod } from "./pod.ts";

/** Object counts of the synthetic cluster. */
export interface ClusterSize {
  readonly pods: number;
  readonly policies: number;
}

/** A resource collection of the fake API server. Objects are generated on each request. */
export interface Collection {
  readonly path: string;
  readonly apiVersion: string;
  readonly kind: string;
  readonly count: number;
  readonly make: (n: number) => object;
}

/** The resourceVersion of every list response. */
const LIST_REVISION = "9000000";

/** Returns the non-empty collections of the synthetic cluster. */
export function collectionsOf({ pods, policies }: ClusterSize): readonly Collection[] {
  const withPlacement = (
    count: number,
    make: (n: number, placement: Placement) => object,
  ): Pick<Collection, "count" | "make"> => ({
    count,
    make: (n) => make(n, placementOf(n, count)),
  });
  return [
    { path: "/api/v1/pods", apiVersion: "v1", kind: "Pod", ...withPlacement(pods, pod) },
    { path: "/api/v1/namespaces", apiVersion: "v1", kind: "Namespace", count: NAMESPACES, make: namespace },
    {
      path: "/apis/networking.k8s.io/v1/networkpolicies",
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      ...withPlacement(policies, networkPolicy),
    },
  ];
}

/** Returns up to `limit` objects from index `start` as comma-separated JSON. */
export function itemsText({ make, count }: Collection, start: number, limit: number): string {
  const end = Math.min(count, start + limit);
  let text = "";
  for (let n = start; n < end; n++) text += (n === start ? "" : ",") + JSON.stringify(make(n));
  return text;
}

/** Returns the JSON body of a list response, with a continue token if more objects remain. */
export function pageText(collection: Collection, start: number, limit: number): string {
  const { apiVersion, kind, count } = collection;
  const next = start + limit;
  const rest = next < count ? `,"continue":"${next}","remainingItemCount":${count - next}` : "";
  const metadata = `{"resourceVersion":"${LIST_REVISION}"${rest}}`;
  const items = itemsText(collection, start, limit);
  return `{"kind":"${kind}List","apiVersion":"${apiVersion}","metadata":${metadata},"items":[${items}]}\n`;
}

/** Yields the JSON body of a list response without a limit, which can exceed the longest string. */
export function* listText(collection: Collection): Generator<string> {
  const step = 100;
  yield `{"metadata":{"resourceVersion":"${LIST_REVISION}"},"items":[`;
  for (let start = 0; start < collection.count; start += step)
    yield (start > 0 ? "," : "") + itemsText(collection, start, step);
  yield "]}";
}
