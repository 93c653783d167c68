import { KubeClient } from "./client.ts";
import { type ApiClass, makeApiClient } from "./library/make-api-client.ts";

/** Adds the typed clients of @kubernetes/client-node, which this module loads at once. */
export class TypedKubeClient extends KubeClient {
  /** Creates a client whose requests go over the KubeTransport and fail with its errors. */
  makeApiClient<Api>(Class: ApiClass<Api>): Api {
    return makeApiClient((request) => this.transport.fetch(request), Class, { op: "API request" });
  }
}
