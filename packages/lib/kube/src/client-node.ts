/**
 * How Typha and the manager use `@kubernetes/client-node`. The library loads on first use, so a server on etcd or a
 * directory does not pay for it. The programs on each node cannot use it: their copy has only `KubeConfig`.
 */
import type { Clock } from "@bulrush/base";
import { openTransport, withPodKubeconfig } from "./connect.ts";
import type { InformerOptions } from "./library/informer.ts";
import type { CallOptions } from "./library/make-api-client.ts";
import type { ServerApis } from "./library/server-apis.ts";
import type { Collection } from "./list-watch.ts";
import type { KubeSettings } from "./settings.ts";
import type { KubeFetch, KubeTransport } from "./transport.ts";

/**
 * Like `openTransport`, but client-node's `KubeConfig` configures the requests also in a pod.
 * @throws KubeError KUBE_BAD_CONFIG.
 */
export async function openServerTransport(settings: KubeSettings, clock: Clock): Promise<KubeTransport> {
  const transport = await openTransport(withPodKubeconfig(settings), clock);
  // Loading blocks the event loop, so do it now and not within the timeout of the first call.
  await import("./library/server-apis.ts");
  return transport;
}

/**
 * Reports the objects of a collection and then their changes, across watches that end, hang or expire.
 * @throws KubeError if a request fails, or the reason of `options.signal`. To retry, run a new informer.
 */
export async function runInformer<T>(
  transport: KubeTransport,
  collection: Collection,
  options: InformerOptions<T>,
): Promise<never> {
  const { inform } = await import("./library/informer.ts");
  return inform(transport, collection, options);
}

/**
 * Returns a typed client. Its calls reject with a KubeError, or with the reason of `options.signal`. A client holds no
 * connection, so create one for each operation:
 *
 * ```ts
 * const apps = await typedApi(fetch, "AppsV1Api", { op: "Get the scale", signal });
 * const scale = await apps.readNamespacedDeploymentScale({ namespace, name });
 * ```
 */
export async function typedApi<Name extends keyof ServerApis>(
  fetch: KubeFetch,
  name: Name,
  options: CallOptions,
): Promise<ServerApis[Name]> {
  const { makeServerApi } = await import("./library/server-apis.ts");
  return makeServerApi(fetch, name, options);
}
