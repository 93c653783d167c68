import { status } from "@grpc/grpc-js";
import { DatastoreError } from "../../api/errors.ts";
import type { EtcdClient } from "./client/etcd-client.ts";
import type { EtcdKeyValue, RangeResponse, ResponseHeader } from "./client/messages.ts";
import { RANGE } from "./client/rpc.ts";
import { grpcStatusOf } from "./client/rpc-error.ts";
import type { KeyRange } from "./key-layout.ts";

const DEFAULT_PAGE_ITEMS = 500;
/**
 * Size in bytes below which an etcd list page counts as small. If the number of items per page was reduced earlier, it
 * doubles after each small page.
 */
const SMALL_PAGE_BYTES = 1024 * 1024;

export interface RangePage {
  readonly entries: readonly EtcdKeyValue[];
  /** The cluster ID and revision of the list, identical on every page. */
  readonly header: ResponseHeader;
}

export interface RangePagesOptions {
  readonly signal: AbortSignal;
  /** Maximum entries per page. Defaults to 500. */
  readonly pageItems?: number | undefined;
}

/**
 * Reads a key range in one or more pages, all at the revision of the first page. Halves the page size and retries if a
 * response exceeds the gRPC message size limit.
 *
 * @throws DatastoreError DATASTORE_EXPIRED if the revision is compacted or the cluster ID changes between pages.
 */
export async function* rangePages(
  client: EtcdClient,
  { key, end }: KeyRange,
  { signal, pageItems = DEFAULT_PAGE_ITEMS }: RangePagesOptions,
): AsyncGenerator<RangePage, void, undefined> {
  const range_end = end === undefined ? undefined : Buffer.from(end);
  let from: Buffer = Buffer.from(key);
  let first: ResponseHeader | undefined;
  let limit = pageItems;
  for (;;) {
    let response: RangeResponse;
    try {
      response = await client.call(RANGE, { key: from, range_end, limit, revision: first?.revision }, signal);
    } catch (error) {
      if (limit === 1 || !isTooBig(error)) throw error;
      limit = Math.ceil(limit / 2);
      continue;
    }
    const { header } = response;
    if (header === undefined)
      throw new DatastoreError("The etcd range response has no header", { code: "DATASTORE_MALFORMED" });
    first ??= header;
    if (header.cluster_id !== first.cluster_id)
      throw new DatastoreError("The etcd cluster ID changed between list pages", { code: "DATASTORE_EXPIRED" });
    yield { entries: response.kvs, header: first };
    const last = response.kvs.at(-1);
    if (!response.more || last === undefined) return;
    const bytes = response.kvs.reduce((sum, { value }) => sum + value.length, 0);
    if (bytes < SMALL_PAGE_BYTES) limit = Math.min(pageItems, limit * 2);
    // Appending a zero byte produces the smallest key after the last key.
    from = Buffer.concat([last.key, Buffer.from([0])]);
  }
}

/** Returns true if gRPC rejected the response for exceeding the message size limit. */
function isTooBig(error: unknown): boolean {
  const { cause } = error as { readonly cause?: unknown };
  return grpcStatusOf(cause) === status.RESOURCE_EXHAUSTED && /larger than max/.test((cause as Error).message);
}
