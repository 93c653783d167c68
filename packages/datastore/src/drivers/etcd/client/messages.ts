// Decoded forms of the messages in `rpc.ts`. Absent scalars are zero or empty; absent messages are undefined.

export interface ResponseHeader {
  readonly cluster_id: bigint;
  readonly revision: bigint;
}

/** A stored etcd entry (mvccpb.KeyValue). */
export interface EtcdKeyValue {
  readonly key: Buffer;
  readonly create_revision: bigint;
  readonly mod_revision: bigint;
  readonly value: Buffer;
}

export interface RangeRequest {
  readonly key: Buffer;
  /** The exclusive end of the key range. If absent, only `key` is read. */
  readonly range_end?: Buffer | undefined;
  readonly limit?: number;
  /** The revision to read at. Defaults to the latest revision. */
  readonly revision?: bigint | undefined;
  readonly keys_only?: boolean;
}

export interface RangeResponse {
  readonly header: ResponseHeader | undefined;
  readonly kvs: readonly EtcdKeyValue[];
  readonly more: boolean;
  readonly count: number;
}

interface PutRequest {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The ID of the lease that expires the key. A put without a lease makes the key permanent. */
  readonly lease?: bigint | undefined;
}

interface DeleteRangeRequest {
  readonly key: Buffer;
}

export interface RequestOp {
  readonly request_put?: PutRequest;
  readonly request_delete_range?: DeleteRangeRequest;
}

/** Values of etcd's Compare.CompareResult enum. */
export const COMPARE_EQUAL = 0;
export const COMPARE_GREATER = 1;
/** Values of etcd's Compare.CompareTarget enum. */
export const TARGET_VERSION = 0;
export const TARGET_MOD = 2;

export interface EtcdCompare {
  readonly result: number;
  readonly target: number;
  readonly key: Buffer;
  /** The number of writes to the key since its creation. 0 means that the key does not exist. */
  readonly version?: number;
  readonly mod_revision?: bigint;
}

export interface TxnRequest {
  readonly compare: readonly EtcdCompare[];
  readonly success: readonly RequestOp[];
}

export interface TxnResponse {
  readonly header: ResponseHeader | undefined;
  readonly succeeded: boolean;
}

interface WatchCreateRequest {
  readonly key: Buffer;
  readonly range_end?: Buffer | undefined;
  readonly start_revision: bigint;
  /** Requests periodic progress notifications while the watch is idle. */
  readonly progress_notify: boolean;
  /** Allows the server to split a large response into fragments. */
  readonly fragment: boolean;
}

export interface EtcdWatchRequest {
  readonly create_request?: WatchCreateRequest;
  readonly progress_request?: object;
}

/** The DELETE value of mvccpb.Event.EventType. The only other value is PUT (0). */
export const EVENT_DELETE = 1;

export interface Event {
  readonly type: number;
  readonly kv: EtcdKeyValue | undefined;
}

/** The watch ID in a response to a progress request, which applies to all watches on the stream. */
export const ALL_WATCHES = -1;

export interface WatchResponse {
  readonly header: ResponseHeader | undefined;
  readonly watch_id: number;
  readonly created: boolean;
  readonly canceled: boolean;
  /** The compaction revision if the watch's start revision has been compacted, otherwise 0. */
  readonly compact_revision: bigint;
  readonly cancel_reason: string;
  /** True if more fragments of this response follow. */
  readonly fragment: boolean;
  readonly events: readonly Event[];
}

export interface LeaseGrantRequest {
  /** The lease duration in seconds. */
  readonly TTL: number;
}

export interface LeaseGrantResponse {
  readonly header: ResponseHeader | undefined;
  /** The lease ID, a non-negative int64 chosen by the server. */
  readonly ID: bigint;
  readonly error: string;
}

export interface AuthenticateRequest {
  readonly name: string;
  readonly password: string;
}

export interface AuthenticateResponse {
  readonly header: ResponseHeader | undefined;
  readonly token: string;
}

export interface StatusResponse {
  readonly header: ResponseHeader | undefined;
  readonly version: string;
}
