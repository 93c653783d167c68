/**
 * How Typha and the manager use `@kubernetes/client-node`. The library loads on first use, so a server on etcd or a
 * directory does not pay for it. Programs that run on every node must not import this module.
 */
import type { CallOptions } from "./library/make-api-client.ts";
import type { ServerApis } from "./library/server-apis.ts";
import type { KubeFetch } from "./transport.ts";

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
