import {
  type handleUnaryCall,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type StatusObject,
  status,
} from "@grpc/grpc-js";
import {
  type AuthenticateRequest,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
  type EtcdWatchRequest,
  type WatchResponse,
} from "../client/messages.ts";
import { AUTHENTICATE, type RpcMethod, RANGE, STATUS_METHOD, TXN, WATCH } from "../client/rpc.ts";

/** A scripted RPC outcome: a response, a gRPC error, or "silent" to never respond. */
type Scripted<T> = T | Partial<StatusObject> | "silent";

/** The server side of a watch stream. */
export interface ScriptedWatch {
  /** The requests received on this stream so far. */
  readonly requests: EtcdWatchRequest[];
  /** Resolves once `count` requests have been received. */
  received(count: number): Promise<void>;
  send(response: Partial<WatchResponse>): void;
  end(): void;
}

export interface Script {
  version?: string;
  /** Handles a Range request. `token` is the caller's auth token. */
  onRange?: (request: RangeRequest, token: string | undefined) => Scripted<Partial<RangeResponse>>;
  onTxn?: (request: TxnRequest) => Scripted<Partial<TxnResponse>>;
  onAuthenticate?: (request: AuthenticateRequest) => Scripted<{ readonly token: string }>;
}

export const CLUSTER_ID = 0xcafe_cafe_cafe_cafen;

export function header(revision: number, cluster_id: bigint = CLUSTER_ID): RangeResponse["header"] {
  return { cluster_id, revision: BigInt(revision) };
}

const EMPTY_WATCH: WatchResponse = {
  header: undefined,
  watch_id: 0,
  created: false,
  canceled: false,
  compact_revision: 0n,
  cancel_reason: "",
  fragment: false,
  events: [],
};

/** An in-process fake etcd with scripted responses, for conditions that are hard to trigger in a real etcd. */
export class ScriptedEtcd {
  /** Watch streams in the order in which they were opened. */
  readonly watches: ScriptedWatch[] = [];
  readonly script: Script;
  readonly #server: Server;
  #port = 0;
  #onWatch: (() => void) | undefined;

  private constructor(server: Server, script: Script) {
    this.#server = server;
    this.script = script;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  static async start(script: Script = {}): Promise<ScriptedEtcd> {
    const server = new Server({ "grpc.max_send_message_length": -1 });
    const etcd = new ScriptedEtcd(server, script);
    const define = (path: string, stream: boolean): object => ({
      path,
      requestStream: stream,
      responseStream: stream,
      requestSerialize: identity,
      requestDeserialize: identity,
      responseSerialize: identity,
      responseDeserialize: identity,
    });
    const service = {
      range: define(RANGE.path, false),
      txn: define(TXN.path, false),
      authenticate: define(AUTHENTICATE.path, false),
      status: define(STATUS_METHOD.path, false),
      watch: define(WATCH.path, true),
    };
    server.addService(
      service as never,
      {
        range: unary(RANGE, (request, token) => ({
          header: header(1),
          kvs: [],
          more: false,
          count: 0,
          ...asObject(script.onRange?.(request, token)),
        })),
        txn: unary(TXN, (request) => ({
          header: header(1),
          succeeded: true,
          ...asObject(script.onTxn?.(request)),
        })),
        authenticate: unary(AUTHENTICATE, (request) => ({
          header: header(1),
          token: "",
          ...asObject(script.onAuthenticate?.(request)),
        })),
        status: unary(STATUS_METHOD, () => ({ header: header(1), version: script.version ?? "3.6.8" })),
        watch: (call: ServerDuplexStream<Buffer, Buffer>) => etcd.#accept(call),
      } as never,
    );
    etcd.#port = await new Promise<number>((resolve, reject) => {
      server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      );
    });
    return etcd;
  }

  /** Waits for the watch stream at `index` to receive its create request, and returns the stream. */
  async watch(index: number): Promise<ScriptedWatch> {
    for (;;) {
      const watch = this.watches[index];
      if (watch !== undefined) {
        await watch.received(1);
        return watch;
      }
      await new Promise<void>((resolve) => {
        this.#onWatch = resolve;
      });
    }
  }

  stop(): void {
    this.#server.forceShutdown();
  }

  [Symbol.dispose](): void {
    this.stop();
  }

  #accept(call: ServerDuplexStream<Buffer, Buffer>): void {
    const requests: EtcdWatchRequest[] = [];
    let wake: (() => void) | undefined;
    call.on("data", (bytes: Buffer) => {
      requests.push(WATCH.request.decode(bytes));
      wake?.();
    });
    call.on("error", () => {});
    call.on("cancelled", () => call.end());
    this.watches.push({
      requests,
      async received(count) {
        while (requests.length < count) {
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
      },
      send: (response) => {
        call.write(WATCH.response.encode({ ...EMPTY_WATCH, ...response }));
      },
      end: () => call.end(),
    });
    this.#onWatch?.();
  }
}

function identity(bytes: Buffer): Buffer {
  return bytes;
}

const SILENT = Symbol("silent");

/** Converts a test's scripted response to the fields that override the fake etcd's default response. */
function asObject<T>(scripted: Scripted<T> | undefined): object {
  return scripted === "silent" ? { [SILENT]: true } : ((scripted ?? {}) as object);
}

function unary<Request, Response extends object>(
  { request, response }: RpcMethod<Request, Response>,
  handler: (request: Request, token: string | undefined) => Response,
): handleUnaryCall<Buffer, Buffer> {
  return (call, callback) => {
    const token = call.metadata.get("token")[0];
    const result = handler(request.decode(call.request), typeof token === "string" ? token : undefined);
    if (SILENT in result) return;
    if ("code" in result) {
      const { code, details } = result as unknown as Partial<StatusObject>;
      callback({ code: code ?? status.UNKNOWN, details: details ?? "", metadata: new Metadata() });
    } else callback(null, response.encode(result));
  };
}
