import { readFile } from "node:fs/promises";
import { Agent as HttpAgent, request as httpRequest, type IncomingMessage } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { formatList, messageOf, readAtMost, truncate, withTimeout } from "@bulrush/base";
import type { NodeProblem } from "@bulrush/proto";
import {
  formatServerAddress,
  parseServerAddress,
  type ServerAddress,
  type TLSMaterial,
  tlsOptions,
  typhaDiscovery,
  typhaTls,
} from "@bulrush/sync-client";
import { kubernetesOf } from "../source/datastore-writer.ts";
import type { SourceOptions } from "../source/source.ts";

const UPLOAD_PORT = 5474;
/** Name of the upload port in the manager's Service. */
const PORT_NAME = "uploads";
const CONNECT_TIMEOUT_MS = 5000;
const REQUEST_TIMEOUT_MS = 30_000;
/** The statuses for which the upload itself is at fault. A refused token or a wrong address can be corrected. */
const FINAL_STATUSES: ReadonlySet<number> = new Set([400, 413, 422]);
const REMEDIES = {
  settings: "Check that bulrush-manager is running, and the agent's ManagerAddr or ManagerK8sServiceName",
  network: "Check that bulrush-manager is running, and that firewalls and the failsafe ports allow this TCP port",
  tls: "Check the manager's certificate against ManagerCN and ManagerCAFile, and that both sides use TLS or neither does",
  token: "Check the agent's ManagerTokenFile, and the manager's AgentServiceAccount",
  manager: "Check the manager's log and storage",
};

/** The result of one attempt. An upload that is not `retry` must not be sent again. */
export type UploadResult =
  | { readonly status: "stored" }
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
  readonly #agents = { http: new HttpAgent({ keepAlive: true }), https: new HttpsAgent({ keepAlive: true }) };
  #discovery: ReturnType<ReturnType<typeof typhaDiscovery>> | undefined;
  /** Selects the replica. It starts at random, and advances with each failure. */
  #turn: number;

  constructor(options: SourceOptions) {
    this.#options = options;
    this.isExpected = options.config.ManagerAddr !== "" || options.config.ManagerK8sServiceName !== "";
    this.#turn = Math.floor(options.random() * 2 ** 20);
  }

  /** Posts a `FlowUpload` as JSON. `body` is called once the server is known. Never rejects. */
  async upload(body: () => string): Promise<UploadResult> {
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
      servers = await (this.#discovery ??= this.#discover()).servers.list();
      const server = servers[this.#turn % servers.length];
      if (server === undefined) throw new Error("it has no endpoints");
      const { status, text } = await withTimeout(clock, REQUEST_TIMEOUT_MS, (signal) =>
        this.#post(server, body, signal),
      );
      this.isExpected ||= status === 204;
      if (status === 204) return { status: "stored" };
      this.#turn++;
      const remedy = status === 401 || status === 403 ? REMEDIES.token : REMEDIES.manager;
      const outcome = FINAL_STATUSES.has(status) ? "refused" : "retry";
      return { status: outcome, problem: problem(`HTTP ${status} ${text}`, remedy) };
    } catch (error) {
      this.#turn++;
      const { code, syscall } = error as NodeJS.ErrnoException;
      const isNetwork = syscall === "connect" || code === undefined;
      const remedy = servers.length === 0 ? REMEDIES.settings : isNetwork ? REMEDIES.network : REMEDIES.tls;
      return { status: "retry", problem: problem(syscall === "connect" ? `${code}` : messageOf(error), remedy) };
    }
  }

  close(): void {
    this.#discovery?.close();
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  /** Unlike Typha's addresses, these are not part of the control path, so they never change a route. */
  #discover() {
    const { config, env } = this.#options;
    const { ManagerAddr, ManagerK8sServiceName: service, TyphaAddr } = config;
    const host = TyphaAddr === "" ? "localhost" : parseServerAddress(TyphaAddr).host;
    const address = ManagerAddr || (service === "" ? formatServerAddress({ host, port: UPLOAD_PORT }) : "");

    const settings = { ...config, TyphaAddr: address, TyphaK8sServiceName: service };
    return typhaDiscovery({ ...this.#options, config: settings }, () => kubernetesOf(config, env), PORT_NAME)();
  }

  /** Accepts the manager's identity, and also Typha's, which a manager of release 0.1 presents. */
  async #tlsOptions(typha: TLSMaterial): Promise<ConnectionOptions> {
    const { ManagerCAFile, ManagerCN } = this.#options.config;
    const ca = ManagerCAFile === "" ? typha.ca : [typha.ca, await readFile(ManagerCAFile)].join("\n");
    const asTypha = tlsOptions({ ...typha, ca });
    if (ManagerCN === "") return asTypha;
    const asManager = tlsOptions({ ...typha, ca, serverCN: ManagerCN });
    return {
      ...asManager,
      checkServerIdentity(host, certificate) {
        const isTypha = asTypha.checkServerIdentity?.(host, certificate) === undefined;
        return isTypha ? undefined : asManager.checkServerIdentity?.(host, certificate);
      },
    };
  }

  async #post({ host, port }: ServerAddress, body: () => string, signal: AbortSignal) {
    const { config } = this.#options;
    const tls = await typhaTls({ ...config, TyphaTokenFile: config.ManagerTokenFile })?.();
    const secure = tls && (await this.#tlsOptions(tls));
    const headers = { "content-type": "application/json", ...(tls?.token && { authorization: `Bearer ${tls.token}` }) };
    const options = { host, port, path: "/v1/flows", method: "POST", headers, signal, timeout: CONNECT_TIMEOUT_MS };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = secure
        ? httpsRequest({ ...options, ...secure, agent: this.#agents.https })
        : httpRequest({ ...options, agent: this.#agents.http });
      request.on("timeout", () => {
        if (request.socket?.connecting) request.destroy(new Error("the connection timed out, as at a blocked port"));
      });
      request.on("response", resolve).on("error", reject).end(body());
    });
    return { status: response.statusCode ?? 0, text: String((await readAtMost(response, 4096)) ?? "") };
  }
}
