import { messageOf } from "@bulrush/base";
import protobuf, { type Long } from "protobufjs";
import { DatastoreError } from "../../../api/errors.ts";
import type * as etcd from "./messages.ts";

/**
 * The subset of https://github.com/etcd-io/etcd/blob/v3.6.8/api/etcdserverpb/rpc.proto (Apache-2.0) that we use.
 * Counters are `int64` and decode to numbers. Revisions and random IDs need all 64 bits: they are `uint64`
 * here and decode to bigints.
 */
const { root } = protobuf.parse(
  `edition = "2023";
  message ResponseHeader { uint64 cluster_id = 1; uint64 revision = 3; }
  message KeyValue { bytes key = 1; uint64 create_revision = 2; uint64 mod_revision = 3; bytes value = 5; }

  message RangeRequest {
    bytes key = 1;
    bytes range_end = 2;
    int64 limit = 3;
    uint64 revision = 4;
    bool keys_only = 8;
  }
  message RangeResponse { ResponseHeader header = 1; repeated KeyValue kvs = 2; bool more = 3; int64 count = 4; }

  message PutRequest { bytes key = 1; bytes value = 2; uint64 lease = 3; }
  message DeleteRangeRequest { bytes key = 1; }
  message RequestOp { PutRequest request_put = 2; DeleteRangeRequest request_delete_range = 3; }
  message Compare { int32 result = 1; int32 target = 2; bytes key = 3; int64 version = 4; uint64 mod_revision = 6; }
  message TxnRequest { repeated Compare compare = 1; repeated RequestOp success = 2; }
  message TxnResponse { ResponseHeader header = 1; bool succeeded = 2; }

  message WatchCreateRequest {
    bytes key = 1;
    bytes range_end = 2;
    uint64 start_revision = 3;
    bool progress_notify = 4;
    bool fragment = 8;
  }
  message WatchProgressRequest {}
  message WatchRequest { WatchCreateRequest create_request = 1; WatchProgressRequest progress_request = 3; }
  message Event { int32 type = 1; KeyValue kv = 2; }
  message WatchResponse {
    ResponseHeader header = 1;
    int64 watch_id = 2;
    bool created = 3;
    bool canceled = 4;
    uint64 compact_revision = 5;
    string cancel_reason = 6;
    bool fragment = 7;
    repeated Event events = 11;
  }

  message LeaseGrantRequest { int64 TTL = 1; }
  message LeaseGrantResponse { ResponseHeader header = 1; uint64 ID = 2; string error = 4; }
  message AuthenticateRequest { string name = 1; string password = 2; }
  message AuthenticateResponse { ResponseHeader header = 1; string token = 2; }
  message StatusRequest {}
  message StatusResponse { ResponseHeader header = 1; string version = 2; }`,
  { keepCase: true },
);

interface Codec<Message> {
  encode(message: Message): Buffer;
  /** Decodes a protobuf message. Throws DATASTORE_MALFORMED if the bytes are invalid. */
  decode(bytes: Buffer): Message;
}

/** A gRPC method of etcd. */
export interface RpcMethod<Request, Response> {
  readonly path: string;
  /** The operation name used in error messages, such as "Read". */
  readonly op: string;
  /**
   * Whether the request is safe to retry on another member. A duplicate lease is harmless, because it expires unused.
   */
  readonly isRetryable: boolean;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

export const RANGE: RpcMethod<etcd.RangeRequest, etcd.RangeResponse> = method("KV", "Range", "Read");
export const TXN: RpcMethod<etcd.TxnRequest, etcd.TxnResponse> = {
  ...method("KV", "Txn", "Write"),
  isRetryable: false,
};
export const WATCH: RpcMethod<etcd.EtcdWatchRequest, etcd.WatchResponse> = method("Watch", "Watch", "Watch");
export const STATUS_METHOD: RpcMethod<object, etcd.StatusResponse> = method("Maintenance", "Status", "Get status");
export const LEASE_GRANT: RpcMethod<etcd.LeaseGrantRequest, etcd.LeaseGrantResponse> = method(
  "Lease",
  "LeaseGrant",
  "Grant lease",
);
export const AUTHENTICATE: RpcMethod<etcd.AuthenticateRequest, etcd.AuthenticateResponse> = method(
  "Auth",
  "Authenticate",
  "Authenticate",
);

function method<Request, Response>(service: string, name: string, op: string): RpcMethod<Request, Response> {
  const path = `/etcdserverpb.${service}/${name}`;
  return { path, op, isRetryable: true, request: codec(`${name}Request`), response: codec(`${name}Response`) };
}

function codec<Message>(name: string): Codec<Message> {
  const type = root.lookupType(name);
  return {
    encode: (message) => Buffer.from(type.encode(type.fromObject(message as object)).finish()),
    decode(bytes) {
      try {
        return toNative(type.toObject(type.decode(bytes), { defaults: true })) as Message;
      } catch (cause) {
        throw new DatastoreError(`Invalid etcd ${name}: ${messageOf(cause)}`, { code: "DATASTORE_MALFORMED", cause });
      }
    },
  };
}

/** Converts protobufjs Long objects to numbers or bigints, and nulls to undefined, in place. */
function toNative(value: unknown): unknown {
  if (value === null) return undefined;
  if (typeof value !== "object" || value instanceof Uint8Array) return value;
  if ("unsigned" in value) {
    const long = value as Long & { toBigInt(): bigint; toNumber(): number };
    return long.unsigned ? long.toBigInt() : long.toNumber();
  }
  const fields = value as Record<string, unknown>;
  for (const name of Object.keys(fields)) fields[name] = toNative(fields[name]);
  return fields;
}
