/**
 * While policy blocks unknown pods, a pod that starts without the agent has no network. It can still become ready, and
 * replace a working pod in a rollout. So the gate asks the agent about each pod:
 *
 *     gate ──CNI_ARGS, newline──> agent ──"ok", or the text of the pod's event──> gate
 *
 * The socket's file outlives the agent, which is how the gate knows that it has to ask.
 */
import { once } from "node:events";
import { chmod, mkdir, rename } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { modifiedAtMs, removeFiles } from "./files.ts";
import { companionOf } from "./gate.ts";

/** CNI_ARGS has a few names and IDs. */
const MAX_REQUEST_LENGTH = 65_536;

/** A pod as the container runtime names it. */
export interface PodIdentity {
  /** `namespace/name`. */
  readonly workload: string;
  /** Empty if the runtime does not pass it. */
  readonly uid: string;
}

/** Returns the pod that CNI arguments name, or undefined for another container. */
export function podOf(cniArgs: Iterable<readonly string[]>): PodIdentity | undefined {
  const values = new Map([...cniArgs].map(([name, value]) => [name, value]));
  const name = values.get("K8S_POD_NAME");
  if (name === undefined) return undefined;
  return { workload: `${values.get("K8S_POD_NAMESPACE") ?? ""}/${name}`, uid: values.get("K8S_POD_UID") ?? "" };
}

/** Calls must not overlap. */
export class GateServer {
  readonly #path: string;
  readonly #reasonToHold: (pod: PodIdentity | undefined) => string | undefined;
  #server: Server | undefined;

  constructor(gateFile: string, reasonToHold: (pod: PodIdentity | undefined) => string | undefined) {
    this.#path = companionOf(gateFile, "sock");
    this.#reasonToHold = reasonToHold;
  }

  /** Returns true if this agent or an earlier one has told the gate to ask. */
  async isAsked(): Promise<boolean> {
    return (await modifiedAtMs(this.#path)) !== undefined;
  }

  /** Makes the gate ask about each pod, and hold it while no agent answers. Idempotent. */
  async listen(): Promise<void> {
    if (this.#server !== undefined && (await this.isAsked())) return;
    this.close();
    // Closing a server deletes the path at which it was bound, but not the one to which the socket was moved.
    const temporary = `${this.#path}.tmp`;
    await mkdir(dirname(temporary), { recursive: true });
    await removeFiles([temporary]);
    const server = createServer((socket) => this.#answer(socket));
    try {
      await once(server.listen(temporary), "listening");
      await chmod(temporary, 0o600);
      await rename(temporary, this.#path);
    } catch (error) {
      server.close();
      throw error;
    }
    // The gate tries again after a connection that could not be accepted.
    this.#server = server.on("error", () => {});
  }

  /** Makes the gate admit pods without asking. Idempotent. */
  async remove(): Promise<void> {
    await removeFiles([this.#path]);
    this.close();
  }

  close(): void {
    this.#server?.close();
    this.#server = undefined;
  }

  #answer(socket: Socket): void {
    let request = "";
    socket.setEncoding("utf8").on("error", () => {});
    socket.on("data", (text: string) => {
      request += text;
      if (request.length > MAX_REQUEST_LENGTH) socket.destroy();
      else if (request.endsWith("\n")) {
        const pairs = request.trimEnd().split(";");
        socket.end(this.#reasonToHold(podOf(pairs.map((pair) => pair.split("=")))) ?? "ok");
      }
    });
  }
}
