import { Agent, type ClientRequestArgs } from "node:http";
import type { Duplex } from "node:stream";
import { callbackify } from "node:util";
import { type ForwardedConnection, forwardPort } from "@bulrush/kube/pod-streams";
import type { Installation } from "../cluster/installation.ts";

/** Port-forwarded connections to one pod. Further requests wait for a free connection. */
const MAX_CONNECTIONS = 8;

/** Sends HTTP requests to a pod's port through the API server. It opens no local port, and reuses its connections. */
export class ForwardingAgent extends Agent {
  readonly #connect: () => Promise<ForwardedConnection>;

  constructor({ transport, namespace }: Installation, pod: string, port: number) {
    super({ keepAlive: true, maxSockets: MAX_CONNECTIONS });
    this.#connect = () => forwardPort(transport, { namespace, name: pod }, port);
  }

  override createConnection(_: ClientRequestArgs, done: (error: Error | null, stream: Duplex) => void): undefined {
    callbackify(this.#connect)(done);
  }

  /** Replaces the default, which sets TCP options. An idle connection must not keep the process alive. */
  override keepSocketAlive(connection: ForwardedConnection): boolean {
    connection.unref();
    return true;
  }
}
