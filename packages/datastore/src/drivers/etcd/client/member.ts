import {
  type ChannelCredentials,
  Client,
  type ClientDuplexStream,
  type ClientOptions,
  credentials as grpcCredentials,
  Metadata,
} from "@grpc/grpc-js";
import { abortable, type Clock, joinHostPort } from "@bulrush/base";
import { DatastoreError } from "../../../api/errors.ts";
import { serverNameOptions } from "./credentials.ts";
import { type EtcdEndpoint, formatEndpoint } from "./endpoint.ts";
import { AUTHENTICATE, type RpcMethod, STATUS_METHOD, WATCH } from "./rpc.ts";
import { detailsOf } from "./rpc-error.ts";

/** The timeout of each unary request, including the time to connect. */
const REQUEST_TIMEOUT_MS = 10_000;

/** Size of one gRPC message from etcd. A larger message fails the call. */
const MAX_MESSAGE_BYTES: number = 16 << 20;

const OPTIONS: ClientOptions = {
  "grpc.max_receive_message_length": MAX_MESSAGE_BYTES,
  // Send a keepalive ping every 30 s and drop the connection after 10 s without a reply. etcd allows a ping every 5 s.
  "grpc.keepalive_time_ms": 30_000,
  "grpc.keepalive_timeout_ms": 10_000,
  "grpc.keepalive_permit_without_calls": 0,
  // EtcdClient handles retries and failover. A new connection must not inherit the backoff of an old subchannel.
  "grpc.enable_retries": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.service_config_disable_resolution": 1,
  // The host's `http_proxy` is intended for external traffic, not for etcd.
  "grpc.enable_http_proxy": 0,
};

export interface Login {
  readonly username: string;
  readonly password: string;
}

export interface MemberOptions {
  readonly endpoint: EtcdEndpoint;
  /** TLS credentials, set for https endpoints. */
  readonly credentials: ChannelCredentials | undefined;
  readonly login: Login | undefined;
  readonly clock: Clock;
}

/** A signal that never aborts, for requests shared by several callers. The request timeout still applies. */
const NEVER = new AbortController().signal;

export type WatchCall = ClientDuplexStream<Buffer, Buffer>;

/** A gRPC channel to one etcd member. The channel reconnects automatically. */
export class EtcdMember {
  /** The endpoint URL, for logs and errors. */
  readonly name: string;
  /** True once the member has responded to a watch's progress request. */
  hasSentProgress = false;
  readonly #client: Client;
  readonly #login: Login | undefined;
  readonly #clock: Clock;
  #token: Promise<string | undefined> | undefined;
  #isProgressSafe: Promise<boolean> | undefined;

  constructor({ endpoint, credentials, login, clock }: MemberOptions) {
    this.name = formatEndpoint(endpoint);
    const target = `dns:///${joinHostPort(endpoint.host, endpoint.port)}`;
    this.#client = new Client(target, credentials ?? grpcCredentials.createInsecure(), {
      ...OPTIONS,
      ...serverNameOptions(endpoint.host),
    });
    this.#login = login;
    this.#clock = clock;
  }

  /** Sends a unary request. Rejects with a gRPC error, DATASTORE_TIMEOUT, DATASTORE_MALFORMED or the abort reason. */
  async call<Request extends object, Response>(
    method: RpcMethod<Request, Response>,
    request: Request,
    signal: AbortSignal,
  ): Promise<Response> {
    return this.#send(method, request, await this.#metadata(signal), signal);
  }

  /** Opens a bidirectional stream of encoded watch messages. Call `cancel` on the stream to end it. */
  async openWatch(signal: AbortSignal): Promise<WatchCall> {
    const metadata = await this.#metadata(signal);
    return this.#client.makeBidiStreamRequest(WATCH.path, identity, identity, metadata, {});
  }

  /** Discards the auth token so that the next call authenticates again. */
  clearToken(): void {
    this.#token = undefined;
  }

  /**
   * Returns true if the server sends a progress response only after all events up to its revision. Before 3.4.25 and
   * 3.5.8, etcd could send the progress response ahead of those events.
   */
  isProgressSafe(): Promise<boolean> {
    this.#isProgressSafe ??= this.call(STATUS_METHOD, {}, NEVER).then(
      ({ version }) => isProgressSafe(version),
      () => {
        this.#isProgressSafe = undefined;
        return false;
      },
    );
    return this.#isProgressSafe;
  }

  /** Closes the channel to new calls. In-flight calls may complete. */
  close(): void {
    this.#client.close();
  }

  async #metadata(signal: AbortSignal): Promise<Metadata> {
    const metadata = new Metadata();
    // Require a leader, so that a partitioned member fails requests immediately and cancels its watches.
    metadata.set("hasleader", "true");
    const token = await this.#getToken(signal);
    if (token !== undefined) metadata.set("token", token);
    return metadata;
  }

  async #getToken(signal: AbortSignal): Promise<string | undefined> {
    if (this.#login === undefined) return undefined;
    // All callers share one authentication request, so the first caller's signal must not abort it.
    this.#token ??= this.#authenticate(this.#login, NEVER);
    const token = this.#token;
    try {
      return await abortable(token, signal);
    } catch (error) {
      if (this.#token === token) this.#token = undefined;
      throw error;
    }
  }

  async #authenticate({ username, password }: Login, signal: AbortSignal): Promise<string | undefined> {
    try {
      const { token } = await this.#send(AUTHENTICATE, { name: username, password }, new Metadata(), signal);
      return token;
    } catch (error) {
      // No token is needed when the cluster has authentication disabled.
      if (detailsOf(error).includes("authentication is not enabled")) return undefined;
      throw error;
    }
  }

  async #send<Request extends object, Response>(
    method: RpcMethod<Request, Response>,
    request: Request,
    metadata: Metadata,
    signal: AbortSignal,
  ): Promise<Response> {
    signal.throwIfAborted();
    const bytes = await new Promise<Buffer>((resolve, reject) => {
      let timedOut = false;
      const message = method.request.encode(request);
      // makeUnaryRequest throws if the gRPC channel is closed, so register the timer and abort listener only afterward.
      const call = this.#client.makeUnaryRequest(
        method.path,
        identity,
        identity,
        message,
        metadata,
        {},
        (error, response) => {
          cancelTimer();
          signal.removeEventListener("abort", onAbort);
          if (error === null) resolve(response ?? Buffer.alloc(0));
          else if (signal.aborted) reject(signal.reason);
          else reject(timedOut ? timeoutError(method.op, this.name) : error);
        },
      );
      const onAbort = (): void => call.cancel();
      const cancelTimer = this.#clock.after(REQUEST_TIMEOUT_MS, () => {
        timedOut = true;
        call.cancel();
      });
      signal.addEventListener("abort", onAbort, { once: true });
    });
    return method.response.decode(bytes);
  }
}

function identity(bytes: Buffer): Buffer {
  return bytes;
}

function timeoutError(op: string, endpoint: string): DatastoreError {
  return new DatastoreError(`${op} request to etcd at ${endpoint} timed out after ${REQUEST_TIMEOUT_MS / 1000} s`, {
    code: "DATASTORE_TIMEOUT",
    op,
    data: { endpoint },
  });
}

function isProgressSafe(version: string): boolean {
  const [, major = 0, minor = 0, patch = 0] = (/^(\d+)\.(\d+)\.(\d+)/.exec(version) ?? []).map(Number);
  if (major !== 3) return major > 3;
  if (minor === 4) return patch >= 25;
  return minor === 5 ? patch >= 8 : minor > 5;
}
