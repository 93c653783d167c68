import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { JsonObject } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";

/** Sends requests with one set of credentials. It uses `kubectl proxy`, because a kubectl per request is too slow. */
export class Api {
  readonly #socketPath: string;

  private constructor(socketPath: string) {
    this.#socketPath = socketPath;
  }

  /** Starts a proxy that runs until the cluster stops. `flags` are kubectl's flags for the credentials. */
  static async start({ controlPlane }: Cluster, name: string, ...flags: string[]): Promise<Api> {
    controlPlane.daemon("kubectl", [...flags, "proxy", `--unix-socket=${name}.sock`]);
    const api = new Api(join(controlPlane.directory, `${name}.sock`));
    await waitFor(`the proxy for ${name}`, () => api.send("GET", "/api"), { ...CLUSTER_WAIT, intervalMs: 50 });
    return api;
  }

  /** Returns the response, or undefined if the API server refuses the request. PATCH takes a JSON merge patch. */
  async attempt(method: string, path: string, body?: object): Promise<JsonObject | undefined> {
    const { status, response } = await this.#request(method, path, body);
    return status < 300 ? (JSON.parse(response) as JsonObject) : undefined;
  }

  /** Returns the response. Throws if the API server refuses the request. */
  async send(method: string, path: string, body?: object): Promise<JsonObject> {
    const { status, response } = await this.#request(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path} ${JSON.stringify(body)} failed: ${response}`);
    return JSON.parse(response) as JsonObject;
  }

  async #request(method: string, path: string, body?: object): Promise<{ status: number; response: string }> {
    const headers = { "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json" };
    const options = { socketPath: this.#socketPath, method, path, headers, signal: AbortSignal.timeout(60_000) };
    const [message] = (await once(request(options).end(JSON.stringify(body)), "response")) as [IncomingMessage];
    return { status: message.statusCode ?? 500, response: await text(message) };
  }
}
