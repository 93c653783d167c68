/** The thread that reads and writes the flow database. It answers each request with one reply. */
import { serialize } from "node:v8";
import { parentPort } from "node:worker_threads";
import { messageOf } from "@bulrush/base";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import type { Unsaved } from "./answer-query.ts";
import { queryFlows, saveFlows, type SaveResult, setAsideIfDamaged } from "./flow-database.ts";

/** The main thread decodes this many flows at a time, between its other work. */
const PAGE_FLOWS = 250;

/** Asks to answer the query, or without one, to save. */
export interface WorkerRequest {
  readonly directory: string;
  readonly unsaved: Unsaved;
  readonly query?: FlowQuery;
}

export interface WorkerReply {
  readonly saved?: SaveResult;
  /** Each page is a serialized array of flows. */
  readonly answer?: { readonly record: Omit<FlowRecord, "flows">; readonly pages: readonly Uint8Array[] };
  readonly error?: string;
  /** Set with `error` if the file was damaged. The next save begins a new one. */
  readonly isSetAside?: boolean;
}

function handle({ directory, unsaved, query }: WorkerRequest): WorkerReply {
  try {
    if (query === undefined) return { saved: saveFlows(directory, unsaved) };
    const { flows, ...record } = queryFlows(directory, unsaved, query);
    const pages: Uint8Array[] = [];
    for (let i = 0; i < flows.length; i += PAGE_FLOWS) pages.push(serialize(flows.slice(i, i + PAGE_FLOWS)));
    return { answer: { record, pages } };
  } catch (error) {
    return { error: messageOf(error), isSetAside: setAsideIfDamaged(directory, error) };
  }
}

parentPort?.on("message", (request: WorkerRequest) => parentPort?.postMessage(handle(request)));
