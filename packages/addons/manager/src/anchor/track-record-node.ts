import { docsLink } from "@bulrush/base/docs";
import { openServerTransport } from "@bulrush/kube/client-node";
import { kubernetesConfig } from "@bulrush/server-runtime";
import type { Context } from "../context.ts";
import type { RecordProblem } from "../record/create-record.ts";
import { DAY_MS } from "../record/storage/buckets.ts";
import { moveAnchor, type RecordMove } from "./move-anchor.ts";

/** For a record in a node's directory, moves its anchor. Returns a function that reports a recent loss. */
export function trackRecordNode(context: Context): () => RecordProblem[] {
  const { config, env, datastore, clock, logger, signal } = context;
  let move: RecordMove | undefined;
  const warn = (error: unknown): void => logger.warn("Failed to move the flow record's anchor", { error });

  async function run(): Promise<void> {
    const transport = await openServerTransport(kubernetesConfig(env, datastore), clock);
    const place = { namespace: config.K8sNamespace, node: config.StateDirNode };
    await moveAnchor({ transport, clock, signal, warn }, place, (last) => {
      move = last;
    });
    transport.close();
  }

  if (config.StateDirNode !== "") run().catch(warn);
  return () => (move && clock.nowMs() - move.atMs < DAY_MS ? [recordLeftBehind(move)] : []);
}

/**
 * @problem RecordLeftBehind Within the last day, the manager moved to another node, and its flow record did not. Remedy:
 * Give the manager a volume or PostgreSQL. See docs/how-to/storage.md#the-record-on-a-node.
 */
function recordLeftBehind({ previousNode, atMs }: RecordMove): RecordProblem {
  const time = new Date(atMs).toISOString().replace(/\.\d+/, "");
  return {
    kind: "RecordLeftBehind",
    message: `The manager left node ${previousNode} at ${time}, and has no volume, so it lost the flows that it recorded there`,
    remedy: `Give it a volume or PostgreSQL: see ${docsLink("how-to/storage.md#the-record-on-a-node")}`,
  };
}
