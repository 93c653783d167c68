/** The script of the advice webhook's worker threads. They keep nothing of the cluster between reviews. */
import type { MessagePort } from "node:worker_threads";
import { abortable, pushAll } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import type { AdmissionDecision } from "@bulrush/server-runtime";
import { parseReview } from "@bulrush/server-runtime/admission";
import workerpool from "workerpool";
import { advise, type AdviceCluster } from "./advise.ts";
import type { AdviceInput, AdviceQuestion, AdviceReply } from "./serve-advice.ts";

/** The main thread decodes a question in one step. */
const REFS_PER_QUESTION = 1000;

/** Reads the cluster through the main thread, one question at a time. Reads fail once the review has been answered. */
function clusterAt(port: MessagePort): AdviceCluster {
  const closed = new AbortController();
  let onReply: (reply: AdviceReply) => void;
  port.on("message", (reply: AdviceReply) => onReply(reply));
  port.once("close", () => closed.abort());
  function ask(question: AdviceQuestion): Promise<unknown[]> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown[]>();
    const items: unknown[] = [];
    onReply = (reply) => {
      if ("item" in reply) items.push(reply.item);
      else if (reply.error === undefined) resolve(items);
      else reject(new Error(reply.error));
    };
    port.postMessage(question);
    return abortable(promise, closed.signal);
  }
  return {
    async read(named, limit = Infinity) {
      const refs = [...named];
      const found: unknown[] = [];
      while (refs.length > 0 && found.length < limit) {
        const batch = refs.splice(0, REFS_PER_QUESTION);
        const items = await ask({ refs: batch, limit: limit - found.length });
        pushAll(found, items);
      }
      return found as Update[];
    },
    async readFlows(user, namespace, selectors) {
      const texts = await ask({ user, namespace, selectors });
      const [record, ...pages] = texts.map((text): unknown => JSON.parse(String(text)));
      return record === undefined ? undefined : { ...(record as FlowRecord), flows: pages.flat() as RecordedFlow[] };
    },
  };
}

workerpool.worker({
  async run(
    body: Uint8Array,
    { nowMs, port, hasCluster, unusedGroup }: AdviceInput,
  ): Promise<AdmissionDecision | undefined> {
    const request = parseReview(body);
    if (request === undefined) return undefined;
    const written = request.object ?? request.oldObject;
    if (unusedGroup !== undefined && written?.apiVersion === unusedGroup)
      return { uid: request.uid, allowed: true, warnings: [] };
    const onProgress = (warnings: readonly string[]): void => port.postMessage({ warnings } satisfies AdviceQuestion);
    const warnings = await advise(request, { nowMs, cluster: hasCluster ? clusterAt(port) : undefined, onProgress });
    return { uid: request.uid, allowed: true, warnings };
  },
});
