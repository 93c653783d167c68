import {
  type Configuration,
  createConfiguration,
  type RequestContext,
  ResponseContext,
  SelfDecodingBody,
  ServerConfiguration,
  wrapHttpLibrary,
} from "@kubernetes/client-node";
import type { KubeFetch, KubeRequest } from "../transport.ts";

/** Applies to every call of a typed client. A `content-type` header selects the format of a patch. */
export type CallOptions = Pick<KubeRequest, "op" | "signal" | "timeoutMs" | "skipRateLimit" | "headers">;

export type ApiClass<Api> = new (configuration: Configuration) => Api;

/** A placeholder. The transport supplies the API server's real address. */
const BASE_SERVER = new ServerConfiguration("https://kubernetes.invalid", {});

/**
 * Creates a typed client of client-node whose calls go through `fetch` and fail with its errors. The library's default
 * HTTP client opens a TLS connection per request, and limits neither the request rate nor the size of a response.
 */
export function makeApiClient<Api>(fetch: KubeFetch, Class: ApiClass<Api>, options: CallOptions): Api {
  async function send(context: RequestContext): Promise<ResponseContext> {
    const { pathname, search } = new URL(context.getUrl());
    const headers = Object.fromEntries(
      Object.entries(context.getHeaders()).map(([name, value]) => [name.toLowerCase(), value]),
    );
    const result = await fetch({
      ...options,
      method: context.getHttpMethod(),
      path: pathname.replace(/\/$/, "") + search,
      headers: { ...headers, ...options.headers },
      body: context.getBody() as string | undefined,
    });
    // `fetch` has rejected every status but 2xx, and the library decodes all of those alike.
    const body = new SelfDecodingBody(Promise.resolve(Buffer.from(JSON.stringify(result))));
    return new ResponseContext(200, { "content-type": "application/json" }, body);
  }
  return new Class(createConfiguration({ baseServer: BASE_SERVER, httpApi: wrapHttpLibrary({ send }) }));
}
