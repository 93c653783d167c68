import { abortable, must } from "@bulrush/base";
import type { DatastoreContext } from "../../../api/context.ts";
import { DatastoreError } from "../../../api/errors.ts";
import type { EtcdDatastoreConfig } from "../etcd-config.ts";
import { readCredentials } from "./credentials.ts";
import { type EtcdEndpoint, formatEndpoint } from "./endpoint.ts";
import { findEndpoints, hasCertificates } from "./find-endpoints.ts";
import { EtcdMember, type WatchCall } from "./member.ts";
import type { RpcMethod } from "./rpc.ts";
import { isChannelClosed, isLearner, isMemberUnavailable, isTokenExpired, rpcError } from "./rpc-error.ts";

/** A watch stream and the etcd member that serves it. */
export interface OpenWatch {
  readonly call: WatchCall;
  readonly member: EtcdMember;
}

/**
 * A client for an etcd cluster. It sends all requests to one member and fails over in round-robin order when that
 * member is unavailable. Certificates are reloaded for each connection, and SRV records are resolved again after every
 * endpoint has been tried. Errors are DatastoreErrors.
 */
export class EtcdClient {
  readonly #config: EtcdDatastoreConfig;
  readonly #context: DatastoreContext;
  #endpoints: readonly EtcdEndpoint[] = [];
  /** Index of the etcd endpoint to connect to next. */
  #next: number;
  /** Connection attempts since the endpoints were last resolved. */
  #connectAttempts = 0;
  #member: EtcdMember | undefined;
  #connecting: Promise<EtcdMember> | undefined;
  #isClosed = false;

  constructor(config: EtcdDatastoreConfig, context: DatastoreContext) {
    this.#config = config;
    this.#context = context;
    // A random first endpoint spreads the clients evenly.
    this.#next = Math.floor((context.random ?? Math.random)() * 1024);
  }

  /**
   * Sends a unary request. Reads fail over across all members. A write may have been applied before the
   * connection broke, so it is retried only if a learner has refused it.
   */
  async call<Request extends object, Response>(
    method: RpcMethod<Request, Response>,
    request: Request,
    signal: AbortSignal,
  ): Promise<Response> {
    let hasNewToken = false;
    for (let attempt = 1; ; attempt++) {
      const member = await this.#connect(signal);
      try {
        return await member.call(method, request, signal);
      } catch (error) {
        signal.throwIfAborted();
        const shouldReauthenticate = isTokenExpired(error) && !hasNewToken;
        if (shouldReauthenticate) {
          hasNewToken = true;
          member.clearToken();
        }
        if (shouldReauthenticate || isChannelClosed(error)) {
          attempt--;
          continue;
        }
        const isUnavailable = isMemberUnavailable(error);
        if (isUnavailable) this.failOver(member);
        const mayRepeat = method.isRetryable || isLearner(error);
        if (!isUnavailable || !mayRepeat || attempt >= this.#endpoints.length)
          throw rpcError(method.op, member.name, error);
      }
    }
  }

  /** Opens a watch stream. If the stream later breaks, pass its member to {@link failOver}. */
  async openWatch(signal: AbortSignal): Promise<OpenWatch> {
    for (;;) {
      const member = await this.#connect(signal);
      try {
        return { member, call: await member.openWatch(signal) };
      } catch (error) {
        signal.throwIfAborted();
        if (isChannelClosed(error)) continue;
        if (isMemberUnavailable(error)) this.failOver(member);
        throw rpcError("Watch", member.name, error);
      }
    }
  }

  /** Disconnects from an unavailable member so that new calls use the next endpoint. In-flight calls continue. */
  failOver(member: EtcdMember): void {
    if (this.#member !== member) return;
    this.#member = undefined;
    member.close();
    this.#context.logger?.warn("etcd member is unavailable; switching to the next endpoint", { endpoint: member.name });
  }

  /** Closes the connection. Later calls fail. */
  close(): void {
    this.#isClosed = true;
    this.#member?.close();
    this.#member = undefined;
  }

  #connect(signal: AbortSignal): Promise<EtcdMember> {
    if (this.#member !== undefined) return Promise.resolve(this.#member);
    this.#connecting ??= this.#open().finally(() => {
      this.#connecting = undefined;
    });
    return abortable(this.#connecting, signal);
  }

  async #open(): Promise<EtcdMember> {
    const config = this.#config;
    const { clock, logger } = this.#context;
    if (
      this.#endpoints.length === 0 ||
      (config.discoverySrv !== undefined && this.#connectAttempts >= this.#endpoints.length)
    ) {
      this.#endpoints = await findEndpoints(config);
      this.#connectAttempts = 0;
    }
    await config.onServers?.(this.#endpoints);
    const endpoint = must(this.#endpoints[this.#next++ % this.#endpoints.length], "an etcd endpoint");
    this.#connectAttempts++;
    const credentials = endpoint.isSecure ? await readCredentials(config, endpoint.host) : undefined;
    if (!endpoint.isSecure && hasCertificates(config))
      logger?.warn("Ignoring etcd TLS certificates because the endpoint uses http", {
        endpoint: formatEndpoint(endpoint),
      });
    if (this.#isClosed) throw new DatastoreError("The datastore is closed", { code: "DATASTORE_FAILED" });
    const { username, password } = config;
    const login = username === undefined || password === undefined ? undefined : { username, password };
    this.#member = new EtcdMember({ endpoint, credentials, login, clock });
    return this.#member;
  }
}
