import {
  type Configuration,
  createConfiguration,
  type RequestContext,
  ResponseContext,
  SelfDecodingBody,
  ServerConfiguration,
  wrapHttpLibrary,
} from "@kubernetes/client-node";
import { KubeClient } from "./client.ts";
import { readBody } from "./transport.ts";

/** Adds the typed clients of @kubernetes/client-node. The library is large, so Typha and the agent do without it. */
export class TypedKubeClient extends KubeClient {
  /**
   * Creates a client whose requests go over the KubeTransport and fail with its errors. The library's default transport
   * opens a TLS connection per request and has no rate limit.
   */
  makeApiClient<Api>(Class: new (configuration: Configuration) => Api): Api {
    const op = "API request";
    const send = async (context: RequestContext): Promise<ResponseContext> => {
      const { pathname, search } = new URL(context.getUrl());
      const response = await this.transport.open({
        op,
        method: context.getHttpMethod(),
        path: pathname.replace(/\/$/, "") + search,
        headers: context.getHeaders(),
        body: context.getBody() as string | undefined,
      });
      const body = new SelfDecodingBody(Promise.resolve(await readBody(op, response)));
      return new ResponseContext(response.status, { "content-type": "application/json" }, body);
    };
    // This URL is a placeholder. KubeTransport supplies the API server's real address.
    const baseServer = new ServerConfiguration("https://kubernetes.invalid", {});
    return new Class(createConfiguration({ baseServer, httpApi: wrapHttpLibrary({ send }) }));
  }
}
