import { type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { messageOf, readAtMost, withTimeout } from "@bulrush/base";
import { explainCertificateError } from "@bulrush/base/tls";
import { kubernetesConfig } from "@bulrush/server-runtime";
import { formatServerAddress, type ServerSource, tlsOptions, typhaDiscovery, typhaTls } from "@bulrush/sync-client";
import type { Context } from "../context.ts";

export interface TyphaLink {
  readonly servers: ServerSource;
  readonly tls: ReturnType<typeof typhaTls>;
  readonly close: () => void;
  /** Returns the base URL of each ready replica. */
  readonly urls: () => Promise<string[]>;
  /** Sends a GET, or a POST of `body`, and returns the decoded response. Rejects unless its status is 200. */
  readonly request: <T>(url: string, path: string, timeoutMs: number, body?: object) => Promise<T>;
}

/** Size of a response body from Typha. A larger response fails the request. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;

/** Starts discovering Typha's replicas. All traffic goes to their sync port, which is a failsafe port. */
export function linkToTypha(context: Context): TyphaLink {
  const { config, env, datastore, clock } = context;
  const startDiscovery = typhaDiscovery(context, () => kubernetesConfig(env, datastore));
  const { servers, close } = startDiscovery();
  const tls = typhaTls(config);

  async function send(url: string, body: object | undefined, signal: AbortSignal): Promise<unknown> {
    // The kubelet replaces the files, so they are read for each request.
    const material = typeof tls === "function" ? await tls() : tls;
    const headers = { authorization: `Bearer ${material?.token}`, "content-type": "application/json" };
    const options = {
      method: body ? "POST" : "GET",
      headers,
      agent: false,
      signal,
      ...(material && tlsOptions(material)),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = (material ? httpsRequest : httpRequest)(url, options, resolve);
      request.on("socket", explainCertificateError).on("error", reject).end(JSON.stringify(body));
    });
    const text = (await readAtMost(response, MAX_RESPONSE_BYTES))?.toString();
    if (text === undefined) throw new Error("the response exceeds the size limit");
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}: ${text.slice(0, 500)}`);
    return JSON.parse(text);
  }

  return {
    servers,
    tls,
    close,
    urls: async () => (await servers.list()).map((each) => `${tls ? "https" : "http"}://${formatServerAddress(each)}`),
    request: <T>(url: string, path: string, timeoutMs: number, body?: object) =>
      withTimeout(clock, timeoutMs, (signal) => send(url + path, body, signal) as Promise<T>).catch(
        (cause: unknown) => {
          throw new Error(`Cannot query Typha at ${url}: ${messageOf(cause)}`, { cause });
        },
      ),
  };
}
