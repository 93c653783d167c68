import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { hasCode, must } from "@bulrush/base";
import type { FlowUpload } from "@bulrush/proto/flows";
import type { KubeFiles } from "../../harness/kube/kube-files.ts";
import type { TlsFiles } from "../../harness/tls.ts";
import { tokenOf } from "../processes/token.ts";
import { nodeName } from "../processes/workload.ts";
import type { Fleet } from "./fleet.ts";

/** A flow is at least this old when it is uploaded. */
export const FLOW_AGE_MS = 5000;
const RETRY_MS = 1000;

/** Uploads as the fleet's agents do: each has its own token and TLS connection, and one upload in flight. */
export class Agents {
  readonly #fleet: Fleet;
  readonly #port: number;
  readonly #nodes;

  /** @param startMs When the agents begin to record. */
  constructor(fleet: Fleet, port: number, client: TlsFiles, kube: KubeFiles, startMs: number) {
    this.#fleet = fleet;
    this.#port = port;
    const key = createPrivateKey(readFileSync(kube.serviceAccountKey));
    const [ca, cert, clientKey] = [client.caFile, client.certFile, client.keyFile].map((file) => readFileSync(file));
    const secureContext = createSecureContext({ ca, cert, key: clientKey });
    this.#nodes = Array.from({ length: fleet.size.nodes }, (_, number) => ({
      token: tokenOf(key, "bulrush-manager", nodeName(number)),
      // The certificate has a common name and no address.
      agent: new Agent({ keepAlive: true, secureContext, checkServerIdentity: () => undefined }),
      sequence: 0,
      coveredMs: startMs,
      last: Promise.resolve(),
    }));
  }

  /** Uploads all flows of a node, or none. Resolves after the commit, and rejects if the manager refuses for good. */
  upload(number: number, hasFlows: boolean): Promise<void> {
    const node = must(this.#nodes[number], "a node");
    return (node.last = node.last.then(async () => {
      const [fromMs, toMs] = [node.coveredMs, Date.now()];
      const flows = hasFlows ? this.#fleet.flowsOf(number, toMs - FLOW_AGE_MS, toMs - FLOW_AGE_MS) : [];
      const identity = { node: nodeName(number), stream: "bench", sequence: ++node.sequence };
      const upload: FlowUpload = { ...identity, sentMs: toMs, fromMs, toMs, trustedResolvers: [], flows, gaps: [] };
      node.coveredMs = toMs;
      await this.#post(node, upload);
    }));
  }

  close(): void {
    for (const { agent } of this.#nodes) agent.destroy();
  }

  async #post(node: { readonly agent: Agent; readonly token: string }, upload: FlowUpload): Promise<void> {
    const headers = { "content-type": "application/json", authorization: `Bearer ${node.token}` };
    const sent = request(`https://127.0.0.1:${this.#port}/v1/flows`, { method: "POST", agent: node.agent, headers });
    const body = JSON.stringify({ ...upload, sentMs: Date.now() });
    let response: IncomingMessage;
    try {
      [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
    } catch (error) {
      // The manager may close an idle connection just as it is used again, or a handshake that takes too long.
      if (sent.reusedSocket || hasCode(error, "ECONNRESET")) return this.#post(node, upload);
      throw error;
    }
    const answer = await text(response);
    // A real agent sends it again, too. The wait counts in the upload's duration.
    if (response.statusCode === 429 || response.statusCode === 503) {
      process.stderr.write(`Sending an upload again after ${response.statusCode}: ${answer}\n`);
      await sleep(RETRY_MS);
      return this.#post(node, upload);
    }
    if (response.statusCode !== 204) throw new Error(`An upload failed with ${response.statusCode}: ${answer}`);
  }
}
