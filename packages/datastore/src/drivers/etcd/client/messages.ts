// Decoded forms of the messages in `rpc.ts`. Absent scalars are zero or empty; absent messages are undefined.

export interface ResponseHeader {
  readonly cluster_id: bigint;
  readonly revision: number;
}

/** mvccpb.KeyValue. */
export interface KeyValue {
  readonly key: Buffer;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly value: Buffer;
}

export interface RangeRequest {
  readonly key: Buffer;
  /** The first key that is not meant; absent: only `key`. */
  readonly range_end?: Buffer | undefined;
  readonly limit?: number;
  /** The state at this revision; absent: the newest. */
  readonly revision?: number | undefined;
  readonly keys_only?: boolean;
  readonly count_only?: boolean;
}

export interface RangeResponse {
  readonly header: ResponseHeader | undefined;
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
  readonly count: number;
}

interface PutRequest {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Until when it lives. A put without one makes it live on. */
  readonly lease?: bigint | undefined;
}

interface DeleteRangeRequest {
  readonly key: Buffer;
}

export interface RequestOp {
  readonly request_range?: RangeRequest;
  readonly request_put?: PutRequest;
  readonly request_delete_range?: DeleteRangeRequest;
}

/** Compare.CompareResult. */
export const COMPARE_EQUAL = 0;
export const COMPARE_GREATER = 1;
/** Compare.CompareTarget. */
export const TARGET_VERSION = 0;
export const TARGET_MOD = 2;

export interface Compare {
  readonly result: number;
  readonly target: number;
  readonly key: Buffer;
  /** Times that the key was written since it was created; 0: it is not there. */
  readonly version?: number;
  readonly mod_revision?: number;
}

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

interface ResponseOp {
  readonly response_range: RangeResponse | undefined;
}

export interface TxnResponse {
  readonly header: ResponseHeader | undefined;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}

interface WatchCreateRequest {
  readonly key: Buffer;
  readonly range_end?: Buffer | undefined;
  readonly start_revision: number;
  /** Ask for a word from time to time while nothing happens. */
  readonly progress_notify: boolean;
  /** Allow a big answer to come in pieces. */
  readonly fragment: boolean;
}

export interface WatchRequest {
  readonly create_request?: WatchCreateRequest;
  readonly progress_request?: object;
}

/** mvccpb.Event.EventType. The only other value is 0, PUT. */
export const EVENT_DELETE = 1;

export interface Event {
  readonly type: number;
  readonly kv: KeyValue | undefined;
}

/** The watch that an answer to a progress request names: all of the stream. */
export const ALL_WATCHES = -1;

export interface WatchResponse {
  readonly header: ResponseHeader | undefined;
  readonly watch_id: number;
  readonly created: boolean;
  readonly canceled: boolean;
  /** Not 0: what the watch was to begin with is compacted up to here. */
  readonly compact_revision: number;
  readonly cancel_reason: string;
  /** More of the same answer follows. */
  readonly fragment: boolean;
  readonly events: readonly Event[];
}

export interface LeaseGrantRequest {
  /** Seconds. */
  readonly TTL: number;
}

export interface LeaseGrantResponse {
  readonly header: ResponseHeader | undefined;
  /** An int64 that is never negative, and random. */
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
