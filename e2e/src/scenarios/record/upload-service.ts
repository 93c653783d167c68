import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import type { FlowUpload } from "@bulrush/proto/flows";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { UPLOAD_PORT } from "../../harness/manager.ts";
import type { SyncTls, TlsFiles } from "../../harness/tls.ts";

/**
 * Decides what happens to one upload. `forward` passes it to the replica at `address`, and resolves with the status,
 * or undefined if the connection broke. The agent gets no response.
 */
type Interceptor = (address: string, forward: () => Promise<number | undefined>) => Promise<void>;

const credentials = ({ caFile, certFile, keyFile }: TlsFiles) => ({
  ca: readFileSync(caFile),
  cert: readFileSync(certFile),
  key: readFileSync(keyFile),
});

/**
 * Stands in for the manager's Service. It passes each upload to the next replica in turn, unchanged and with the
 * agent's token. It ends TLS, so that a scenario can act at an exact point of an upload.
 */
export class UploadService {
  /** The node addresses of the running replicas. */
  readonly endpoints: Set<string> = new Set();
  readonly #tls: SyncTls;
  readonly #server;
  #uploads = 0;
  #trap: { readonly port: number; readonly run: Interceptor } | undefined;

  private constructor(tls: SyncTls) {
    this.#tls = tls;
    this.#server = createServer({ ...credentials(tls.server), requestCert: true }, (incoming, response) => {
      this.#serve(incoming, response).catch(() => response.destroy());
    });
  }

  static async start(tls: SyncTls): Promise<UploadService> {
    const service = new UploadService(tls);
    await once(service.#server.listen(0, FABRIC_ADDRESS), "listening");
    return service;
  }

  /** The value of `FELIX_MANAGERADDR`. */
  get address(): string {
    return `${FABRIC_ADDRESS}:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Gives the next upload with a flow to `port` to `interceptor`, and returns its result. */
  intercept(port: number, interceptor: Interceptor): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#trap = { port, run: (address, forward) => interceptor(address, forward).then(resolve, reject) };
    });
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(incoming);
    const address = [...this.endpoints][this.#uploads++ % this.endpoints.size];
    if (address === undefined) throw new Error("No replica is running");
    const trap = this.#trap;
    const { flows, repeats } = JSON.parse(String(body)) as FlowUpload;
    if (trap !== undefined && flows.some(({ port }) => port === trap.port)) {
      // This replica may not know the tickets, and would then commit nothing. The agent sends the flows again, whole.
      if (repeats.length > 0) return void response.writeHead(409).end();
      this.#trap = undefined;
      const forward = async (): Promise<number | undefined> =>
        (await this.#forward(address, incoming, body).catch(() => undefined))?.statusCode;
      await trap.run(address, forward);
      response.destroy();
      return;
    }
    const answer = await this.#forward(address, incoming, body);
    response.writeHead(answer.statusCode ?? 500, answer.headers).end(await buffer(answer));
  }

  async #forward(host: string, { method, url, headers }: IncomingMessage, body: Buffer): Promise<IncomingMessage> {
    // The certificate has a common name and no address.
    const tls = { ...credentials(this.#tls.client), checkServerIdentity: () => undefined };
    const sent = request({ ...tls, host, port: UPLOAD_PORT, method, path: url, headers, agent: false });
    const [answer] = (await once(sent.on("error", () => {}).end(body), "response")) as [IncomingMessage];
    return answer;
  }
}
