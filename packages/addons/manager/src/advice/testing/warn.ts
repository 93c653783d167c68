import assert from "node:assert/strict";
import { convertResources } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import type { FlowRecord } from "@bulrush/proto/flows";
import { parseReview } from "@bulrush/server-runtime/admission";
import { ClusterStore } from "../../cluster-state.ts";
import { advise, type AdviceCluster } from "../advise.ts";
import { StoredIndex } from "../stored-index.ts";

export interface WarnOptions {
  /** The cluster's objects, besides the one that is replaced. */
  readonly stored?: readonly Resource[];
  /** The part of the flow record that the requester may read. Defaults to none. */
  readonly record?: FlowRecord;
  readonly isAnonymous?: boolean;
}

/** Returns the advice for a write, computed on this thread. */
export function warn(oldObject: Resource | null, object: Resource | null, options: WarnOptions = {}) {
  const { stored = [], record, isAnonymous } = options;
  const state = new ClusterStore();
  const index = new StoredIndex(state);
  state.onUpdates(convertResources([stored, oldObject ?? []].flat()).updates);
  const cluster: AdviceCluster = {
    read: async (refs, limit) => [...index.read(refs, limit)].filter((update) => update !== undefined),
    readFlows: async () => record,
  };
  const body = JSON.stringify({ request: { uid: "1", userInfo: { username: "user" }, object, oldObject } });
  const context = { nowMs: 0, cluster: isAnonymous ? undefined : cluster, onProgress: () => {} };
  return advise(parseReview(Buffer.from(body)) ?? assert.fail(), context);
}
