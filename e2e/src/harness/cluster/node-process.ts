import type { NetNamespace } from "../lab/namespace.ts";
import type { Program } from "../program.ts";
import { getInside } from "./namespace-http.ts";

export interface ClusterNode {
  readonly name: string;
  readonly address: string;
  readonly network: NetNamespace;
}

/** A Typha or agent process in a node's network namespace. The process is not restarted if it exits. */
export interface NodeProcess {
  readonly name: string;
  readonly node: ClusterNode;
  readonly program: Program;
  readonly logFile: string;
  readonly healthPort: number;
}

/** Queries the readiness endpoint. Returns the reason if the process is not ready; rejects if it is not listening. */
export async function notReadyReason({ name, node, healthPort }: NodeProcess): Promise<string | undefined> {
  const { status, text } = await getInside(node.network, healthPort, "/readiness");
  return status === 200 ? undefined : `${name} is not ready: ${text}`;
}

/** Sends SIGTERM and throws unless the process exits with code 0. */
export async function stopGracefully({ name, program }: NodeProcess): Promise<void> {
  const code = await program.stop();
  if (code !== 0) throw new Error(`${name} exited with code ${code}\n${program.logTail()}`);
}
