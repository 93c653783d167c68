import { Agent, type IncomingMessage, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { messageOf, readAtMost, withTimeout } from "@bulrush/base";
import { kubernetesConfig } from "@bulrush/server";
import {
  formatServerAddress,
  type ServerSource,
  type TLSMaterial,
  tlsOptions,
  typhaDiscovery,
  typhaTls,
} from "@bulrush/sync-client";
import type { Context } from "../context.ts";

export type TyphaLink = ReturnType<typeof linkToTypha>;

const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;
/** A TLS handshake for every poll would be most of an idle Typha's CPU time. Idle connections close before Typha's do. */
const KEEP_ALIVE = { keepAlive: true, timeout: 4000 };

/** Starts discovering Typha's replicas. All traffic goes to their sync port, which is a failsafe port. */
export function linkToTypha(context: Context) {
  const { config, env, datastore, clock } = context;
  const { servers, close }: { servers: ServerSource; close: () => void } = typhaDiscovery(context, () =>
    kubernetesConfig(env, datastore),
  )();
  const tls = typhaTls(config);
  let agent: Agent | undefined;

  async function send(url: string, body: object | undefined, signal: AbortSignal): Promise<unknown> {
    // The kubelet replaces the files, so they are read for each request.
    const material = typeof tls === "function" ? await tls() : tls;
    const headers = { authorization: `Bearer ${material?.token}`, "content-type": "application/json" };
    agent ??= createAgent(material);
    const options = { method: body ? "POST" : "GET", headers, agent, signal, ...(material && tlsOptions(material)) };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      (material ? httpsRequest : httpRequest)(url, options, resolve).on("error", reject).end(JSON.stringify(body));
    });
    const text = (await readAtMost(response, MAX_RESPONSE_BYTES))?.toString();
    if (text === undefined) throw new Error("the response exceeds the size limit");
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}: ${text.slice(0, 500)}`);
    return JSON.parse(text);
  }

  return {
    servers,
    tls,
    close() {
      close();
      agent?.destroy();
    },
    /** Returns the base URL of each ready replica. */
    urls: async () => (await servers.list()).map((each) => `${tls ? "https" : "http"}://${formatServerAddress(each)}`),
    /** Sends a GET, or a POST of `body`, and returns the decoded response. Rejects unless its status is 200. */
    request: <T>(url: string, path: string, timeoutMs: number, body?: object) =>
      withTimeout(clock, timeoutMs, (signal) => send(url + path, body, signal) as Promise<T>).catch(
        (cause: unknown) => {
          throw new Error(`Cannot query Typha at ${url}: ${messageOf(cause)}`, { cause });
        },
      ),
  };
}

/** The agent pools connections by the certificates of each request, so renewed ones take effect at once. */
function createAgent(material: TLSMaterial | undefined): Agent {
  if (material === undefined) return new Agent(KEEP_ALIVE);
  // Node.js reuses a connection only if the agent itself checks the server. A resumed session would skip that check.
  const { checkServerIdentity } = tlsOptions(material);
  return new HttpsAgent({ ...KEEP_ALIVE, checkServerIdentity, maxCachedSessions: 0 });
}
