import pMap from "p-map";
import type { KubeTransport } from "@bulrush/kube";
import type { DaemonSetState } from "../install/daemon-set-state.ts";

/** A new node has this long to pull the agent's image and start it. */
const JOIN_MS = 300_000;
/** Nodes that are read. The agents of any others count as not ready. */
const MAX_NODES = 200;
const CONCURRENCY = 10;

/** Returns the nodes of starting agents that have recently joined a cluster which already had Bulrush. Never rejects. */
export async function findJoiningNodes(
  transport: KubeTransport,
  { createdAt, starting }: Pick<DaemonSetState, "createdAt" | "starting">,
  nowMs: number,
): Promise<string[]> {
  const sinceMs = Math.max(nowMs - JOIN_MS, new Date(createdAt ?? nowMs).getTime());
  const ifJoining = async (name: string): Promise<string[]> => {
    const reading = transport.fetch({ op: "Get Node", path: `/api/v1/nodes/${encodeURIComponent(name)}` });
    const node = (await reading.catch(() => undefined)) as { metadata: { creationTimestamp: string } } | undefined;
    return node !== undefined && Date.parse(node.metadata.creationTimestamp) > sinceMs ? [name] : [];
  };
  return (await pMap(starting.slice(0, MAX_NODES), ifJoining, { concurrency: CONCURRENCY })).flat();
}
