import { isDeepStrictEqual } from "node:util";
import type { Clock } from "@bulrush/base";
import { createSyncer, type DatastoreDriver, type Syncer } from "@bulrush/datastore";
import { plainValue, type SyncerType, type SyncStatus } from "@bulrush/model";
import { contentsOf } from "../../harness/lab/contents.ts";
import type { State } from "./modes.ts";

/** Identifies a syncer to compare. `nodeName` is empty unless the syncer is scoped to one node. */
export interface ViewType {
  readonly type: SyncerType;
  readonly nodeName: string;
}

export const VIEW_TYPES: readonly ViewType[] = [
  { type: "felix", nodeName: "" },
  { type: "bgp", nodeName: "" },
  { type: "bgp", nodeName: "host-a" },
  { type: "tunnel-ip-allocation", nodeName: "" },
  { type: "tunnel-ip-allocation", nodeName: "host-b" },
  { type: "node-status", nodeName: "" },
];

/** The value of this key is a creationTimestamp, which each datastore assigns for itself. */
const CREATION_TIME_PATH = "/calico/v1/config/ClusterInformationCreated";

export function viewName({ type, nodeName }: ViewType): string {
  return nodeName === "" ? type : `${type} of ${nodeName}`;
}

/** Runs a syncer and accumulates its state, omitting datastore-specific metadata such as resource versions. */
export class View {
  readonly #state = new Map<string, unknown>();
  readonly #syncer: Syncer;
  #status: SyncStatus = "wait-for-ready";

  constructor(driver: DatastoreDriver, clock: Clock, { type, nodeName }: ViewType) {
    this.#syncer = createSyncer(type, {
      driver,
      clock,
      nodeName,
      callbacks: {
        onStatusUpdated: (status) => void (this.#status = status),
        onUpdates: (updates) => {
          for (const { path, value } of updates) {
            if (path === CREATION_TIME_PATH) continue;
            if (value === undefined) this.#state.delete(path);
            else this.#state.set(path, contentsOf(plainValue(value)));
          }
        },
      },
    });
    this.#syncer.start();
  }

  get isInSync(): boolean {
    return this.#status === "in-sync";
  }

  get state(): State {
    return this.#state;
  }

  stop(): Promise<void> {
    return this.#syncer.stop();
  }
}

/** Returns descriptions of up to `limit` differences between two syncer states. */
export function diffStates(actual: State, expected: State, limit = 10): string[] {
  const out: string[] = [];
  for (const [path, value] of expected) {
    if (!actual.has(path)) out.push(`missing: ${path}`);
    else if (!isDeepStrictEqual(actual.get(path), value))
      out.push(`${path} is\n    ${JSON.stringify(actual.get(path))}\n  expected\n    ${JSON.stringify(value)}`);
    if (out.length >= limit) return out;
  }
  for (const path of actual.keys()) {
    if (!expected.has(path)) out.push(`unexpected: ${path}`);
    if (out.length >= limit) return out;
  }
  return out;
}
