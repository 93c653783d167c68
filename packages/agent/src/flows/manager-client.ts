import { hash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { Agent as HttpAgent, type ClientRequest } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { formatList, messageOf, readAtMost, truncate, withTimeout, must } from "@bulrush/base";
import { sendRequest } from "@bulrush/base/http";
import type { NodeProblem } from "@bulrush/proto";
import type { UploadReceipt } from "@bulrush/proto/flows";
import {
  formatServerAddress,
  parseServerAddresses,
  type ServerAddress,
  type TLSMaterial,
  tlsOptions,
  typhaDiscovery,
  typhaTls,
} from "@bulrush/sync-client";
import { kubernetesOf } from "../source/datastore-writer.ts";
import type { SourceOptions } from "../source/source.ts";

export const UPLOAD_PORT = 5474;
const UPLOAD_PATH = "/v2/flows";
/** Name of the upload port in the manager's Service. */
const PORT_NAME = "uploads";
/** Time to open a TCP connection to the manager, after which the upload attempt fails. */
const CONNECT_TIMEOUT_MS = 5000;
/** Time for one upload, including its response, after which the attempt fails. */
const REQUEST_TIMEOUT_MS = 30_000;
/** A larger response body from the manager is treated as empty. */
const MAX_RESPONSE_BYTES = 1024 * 1024;
/** The statuses for which the upload itself is at fault. A refused token or a wrong address can be corrected. */
const FINAL_STATUSES: ReadonlySet<number> = new Set([400, 413, 422]);
const REMEDIES = {
  settings: "Check that bulrush-manager is running, and the agent's ManagerAddr or ManagerK8sServiceName",
  network: "Check that bulrush-manager is running, and that firewalls and the failsafe ports allow this TCP port",
  tls: "Check the manager's certificate against ManagerCN and ManagerCAFile, and that both sides use TLS or neither does",
  // A server that expects TLS, or a TLS 1.3 server that rejects the client, can also just close the connection.
  closed:
    "Check whether bulrush-manager restarted. If not, check that both sides use TLS or neither does, and the agent's certificate",
  token: "Check the agent's ManagerTokenFile, and the manager's AgentServiceAccount",
  manager: "Check the manager's log and storage",
};

type Discovery = ReturnType<ReturnType<typeof typhaDiscovery>>;

/** The result of one attempt. An upload that was stored or refused must not be sent again. */
export type UploadResult =
  | { readonly status: "stored"; readonly receipt: UploadReceipt }
  /** Nothing was stored. These repeats, or all if the list is empty, must be sent again as whole flows. */
  | { readonly status: "stale"; readonly staleRepeats: readonly number[] }
  | { readonly status: "refused" | "retry"; readonly problem: NodeProblem };

/**
 * Sends uploads to one replica of the manager until that fails. An invalid setting fails only the uploads.
 *
 * @problem UploadFailing Agents cannot upload flows to the manager. They enforce policy and keep the flows. Remedy: If
 * all nodes fail, check the manager's pod. Otherwise, open TCP port 5474 between the nodes, and keep it in both lists
 * of failsafe ports.
 */
export class ManagerClient {
  /** Whether the settings name a manager, or one has answered at the default address. */
  isExpected: boolean;
  readonly #options: SourceOptions;
  readonly #httpAgent = new HttpAgent({ keepAlive: true });
  /** The connections that were made with the present certificates, and a hash of those. */
  #https: { readonly agent: HttpsAgent; readonly credentials: string } | undefined;
  #discovery: Discovery | undefined;
  /** Selects the replica. It starts at random, and advances with each failure. */
  #turn: number;

  constructor(options: SourceOptions) {
    this.#options = options;
    this.isExpected = options.config.ManagerAddr !== "" || options.config.ManagerK8sServiceName !== "";
    this.#turn = Math.floor(options.random() * 2 ** 20);
  }

  /** Posts a `FlowUpload` as JSON. `body` is called once the server is known. Never rejects. */
  async upload(body: () => string, hasRepeats = false): Promise<UploadResult> {
    const { clock, config } = this.#options;
    let subject = config.ManagerAddr || `Service ${config.ManagerK8sServiceName}`;
    let servers: readonly ServerAddress[] = [];
    const problem = (cause: string, remedy: string): NodeProblem => {
      // The text names all replicas, so that it is the same on every node and at every attempt.
      if (servers.length > 0) subject = formatList(servers.map(formatServerAddress).sort());
      const message = `Cannot upload flows to the manager at ${subject}: ${truncate(cause, 300)}`;
      return { kind: "UploadFailing", subject, message, remedy };
    };
    try {
      this.#discovery ??= this.#discover();
      servers = await this.#discovery.servers.list();
      const server = servers[this.#turn % servers.length];
      if (server === undefined) throw new Error("it has no endpoints");
      const { status, text } = await withTimeout(clock, REQUEST_TIMEOUT_MS, (signal) =>
        this.#post(server, body, signal),
      );
      const receipt = parseReceipt(text);
      if (status === 200 && receipt !== undefined) {
        this.isExpected = true;
        return { status: "stored", receipt };
      }
      if (hasRepeats && status === 409) return { status: "stale", staleRepeats: receipt?.staleRepeats ?? [] };
      this.#turn++;
      const remedy = status === 401 || status === 403 ? REMEDIES.token : REMEDIES.manager;
      const outcome = FINAL_STATUSES.has(status) ? "refused" : "retry";
      return { status: outcome, problem: problem(`HTTP ${status} ${text}`, remedy) };
    } catch (error) {
      this.#turn++;
      const { code, syscall } = error as NodeJS.ErrnoException;
      const remedy = servers.length === 0 ? REMEDIES.settings : connectionRemedy(code, syscall);
      const cause = syscall === "connect" ? `${code}` : messageOf(error);
      return { status: "retry", problem: problem(cause, remedy) };
    }
  }

  close(): void {
    this.#discovery?.close();
    this.#httpAgent.destroy();
    this.#https?.agent.destroy();
  }

  /** Unlike Typha's addresses, these are not part of the control path, so they never change a route. */
  #discover(): Discovery {
    const { config, env } = this.#options;
    const { ManagerAddr, ManagerK8sServiceName: service, TyphaAddr } = config;
    const host = TyphaAddr === "" ? "localhost" : must(parseServerAddresses(TyphaAddr)[0], "an address").host;
    const address = ManagerAddr || (service === "" ? formatServerAddress({ host, port: UPLOAD_PORT }) : "");

    const settings = { ...config, TyphaAddr: address, TyphaK8sServiceName: service };
    const startDiscovery = typhaDiscovery(
      { ...this.#options, config: settings },
      () => kubernetesOf(config, env),
      PORT_NAME,
    );
    return startDiscovery();
  }

  /** Without `ManagerCN`, the manager must have Typha's identity, as when one host runs both with one certificate. */
  #tlsOptions(material: TLSMaterial): ConnectionOptions {
    const { ManagerCN } = this.#options.config;
    if (ManagerCN === "") return tlsOptions(material);
    const { ca, cert, key } = material;
    return tlsOptions({ ca, cert, key, serverCN: ManagerCN });
  }

  /** Node.js reuses no connection for a request with its own identity check, so the options belong to the agent. */
  async #httpsAgent(typha: TLSMaterial): Promise<HttpsAgent> {
    const { ManagerCAFile } = this.#options.config;
    const ca = ManagerCAFile === "" ? typha.ca : [typha.ca, await readFile(ManagerCAFile)].join("\n");
    const credentials = hash("sha256", [ca, typha.cert, typha.key].join("\n"));
    if (this.#https?.credentials !== credentials) {
      const agent = new HttpsAgent({ ...this.#tlsOptions({ ...typha, ca }), keepAlive: true });
      this.#https?.agent.destroy();
      this.#https = { agent, credentials };
    }
    return this.#https.agent;
  }

  async #post(
    { host, port }: ServerAddress,
    body: () => string,
    signal: AbortSignal,
  ): Promise<{ status: number; text: string }> {
    const { config } = this.#options;
    const tls = await typhaTls({ ...config, TyphaTokenFile: config.ManagerTokenFile })?.();
    const httpsAgent = tls && (await this.#httpsAgent(tls));
    const transport = httpsAgent ? { protocol: "https:", agent: httpsAgent } : { agent: this.#httpAgent };
    return sendRequest({
      options: { ...transport, host, port, path: UPLOAD_PATH, signal, timeout: CONNECT_TIMEOUT_MS },
      body: body(),
      token: tls?.token || undefined,
      onAttempt: failOnConnectTimeout,
      read: async (response) => {
        const bytes = await readAtMost(response, MAX_RESPONSE_BYTES);
        return { status: response.statusCode ?? 0, text: String(bytes ?? "") };
      },
    });
  }
}

function failOnConnectTimeout(request: ClientRequest): void {
  request.on("timeout", () => {
    if (request.socket?.connecting) request.destroy(new Error("the connection timed out, as at a blocked port"));
  });
}

function connectionRemedy(code: string | undefined, syscall: string | undefined): string {
  if (syscall === "connect" || code === undefined) return REMEDIES.network;
  return code === "ECONNRESET" || code === "EPIPE" ? REMEDIES.closed : REMEDIES.tls;
}

/** Returns undefined for any other text, such as the page of a server that is not a manager. */
function parseReceipt(text: string): UploadReceipt | undefined {
  try {
    const receipt = JSON.parse(text) as UploadReceipt;
    const hasLists = Array.isArray(receipt.tickets) && Array.isArray(receipt.staleRepeats);
    return hasLists && Number.isFinite(receipt.clockOffsetMs) ? receipt : undefined;
  } catch {
    return undefined;
  }
}
