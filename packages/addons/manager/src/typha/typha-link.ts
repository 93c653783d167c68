import type { IncomingMessage } from "node:http";
import { messageOf, readAtMost, withTimeout } from "@bulrush/base";
import { sendRequest } from "@bulrush/base/http";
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
    return sendRequest({
      url,
      options: { agent: false, signal, ...(material && tlsOptions(material)) },
      body: body && JSON.stringify(body),
      token: material?.token,
      read: readJson,
    });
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

async function readJson(response: IncomingMessage): Promise<unknown> {
  const text = (await readAtMost(response, MAX_RESPONSE_BYTES))?.toString();
  if (text === undefined) throw new Error("the response exceeds the size limit");
  if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}: ${text.slice(0, 500)}`);
  return JSON.parse(text);
}
