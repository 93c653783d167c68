import { gunzipSync } from "node:zlib";
import { putRecent } from "@bulrush/base";
import type { RepeatedFlow, UploadedFlow, UploadReceipt } from "@bulrush/proto/flows";
import type { UploadBatch } from "./spool.ts";

/** Cached tickets for repeated flows. Beyond this number, the least recently used is evicted. */
const MAX_TICKETS = 8192;
/** A longer ticket from the manager is not cached. */
const MAX_TICKET_LENGTH = 256;

/** The flows of a batch as they are sent, and the cache's key for each. */
export interface EncodedBatch {
  readonly flows: UploadedFlow[];
  readonly flowKeys: (string | undefined)[];
  readonly repeats: RepeatedFlow[];
  readonly repeatKeys: string[];
}

/**
 * Keeps the manager's tickets, each of which stands for a flow without its count and times. They only save the manager
 * work: the spool has the whole flows, so a ticket can be lost or refused at any time. See docs/design/flows.md#upload.
 */
export class TicketCache {
  readonly #tickets = new Map<string, string>();

  /** Replaces each flow that has a ticket with a repeat. */
  encode(batch: UploadBatch): EncodedBatch {
    const encoded: EncodedBatch = { flows: [], flowKeys: [], repeats: [], repeatKeys: [] };
    const flows = JSON.parse(gunzipSync(batch.data).toString()) as UploadedFlow[];
    for (const [index, flow] of flows.entries()) {
      const key = cacheKey(batch.keys?.[index], flow);
      const ticket = key === undefined ? undefined : this.#tickets.get(key);
      if (key === undefined || ticket === undefined) {
        encoded.flows.push(flow);
        encoded.flowKeys.push(key);
        continue;
      }
      encoded.repeats.push([ticket, flow.count, flow.firstMs, flow.lastMs]);
      encoded.repeatKeys.push(key);
      putRecent(this.#tickets, key, ticket, MAX_TICKETS);
    }
    return encoded;
  }

  remember({ flowKeys }: EncodedBatch, tickets: UploadReceipt["tickets"]): void {
    for (const [index, key] of flowKeys.entries()) {
      const ticket = tickets[index];
      const isValid = typeof ticket === "string" && ticket.length <= MAX_TICKET_LENGTH;
      if (key !== undefined && isValid) putRecent(this.#tickets, key, ticket, MAX_TICKETS);
    }
  }

  /** Forgets the tickets of the repeats at these indexes, or all tickets if there are no such repeats. */
  forget({ repeatKeys }: EncodedBatch, indexes: readonly number[]): void {
    const sizeBefore = this.#tickets.size;
    for (const index of indexes) this.#tickets.delete(repeatKeys[index] ?? "");
    if (this.#tickets.size === sizeBefore) this.#tickets.clear();
  }
}

/** A repeat has one count, so its connections must be all answered or all unanswered, like those that got the ticket. */
function cacheKey(flowKey: string | undefined, { count, answered }: UploadedFlow): string | undefined {
  const isUniform = count > 0 && (answered === 0 || answered === count);
  return flowKey !== undefined && isUniform ? `${flowKey} ${answered > 0}` : undefined;
}
