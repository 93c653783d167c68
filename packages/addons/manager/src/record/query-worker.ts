/** A thread that answers queries of the flow record. */
import { serialize } from "node:v8";
import { Replayer } from "@bulrush/analysis/replay";
import type { Update } from "@bulrush/model";
import type { FlowDenial, FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import workerpool from "workerpool";
import { type ReadRequest, type ReadResult, readRecord } from "./read/read-record.ts";
import { chunks } from "./storage/chunks.ts";
import { type Database, type DatabaseLocation, openDatabase } from "./storage/database.ts";

export type QueryTask =
  | { readonly location: DatabaseLocation; readonly request: ReadRequest }
  | { readonly updates: readonly Update[]; readonly flows: readonly RecordedFlow[] };

/** The flows are in pages, so that the main thread can decode them between other work. Unlike JSON, they share labels. */
export interface PagedResult extends Pick<ReadResult, "replays"> {
  readonly head: Omit<FlowRecord, "flows">;
  readonly pages: readonly Uint8Array[];
}

let postgres: Database | undefined;

async function read(location: DatabaseLocation, request: ReadRequest): Promise<PagedResult> {
  // A file is opened for each query, because the writer replaces a corrupt one.
  const db = postgres ?? (await openDatabase(location, "reader"));
  if (location.url !== "") postgres = db;
  try {
    const { record, replays } = await readRecord(db, request);
    const { flows, ...head } = record;
    return { head, pages: Array.from(chunks(flows), (page) => serialize(page)), replays };
  } finally {
    if (db !== postgres) await db.destroy();
  }
}

function replay(updates: readonly Update[], flows: readonly RecordedFlow[]): FlowDenial["policyVerdict"][] {
  const replayer = new Replayer({ updates });
  return flows.map((flow) => replayer.replay(flow).verdict);
}

workerpool.worker({
  run: (task: QueryTask) => ("request" in task ? read(task.location, task.request) : replay(task.updates, task.flows)),
});
