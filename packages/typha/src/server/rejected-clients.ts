import { putRecent } from "@bulrush/base";
import { type Hello, isToolClient } from "@bulrush/proto";

/** Twice the longest time between a client's attempts, so that a client that keeps trying stays listed. */
const TTL_MS = 90_000;
/** Rejected clients that are remembered. Beyond this number, the oldest is evicted. */
const MAX_REJECTED = 10_000;

type Client = Pick<Hello, "hostname" | "syncer">;

/**
 * The distinct clients that were rejected at the upper limit in the last 90 s. Tools are left out, because they do not
 * keep trying. Times are monotonic.
 */
export class RejectedClients {
  readonly #clients = new Map<string, { readonly client: Client; readonly atMs: number }>();

  add(hello: Hello, nowMs: number): void {
    const { hostname, syncer } = hello;
    if (!isToolClient(hello))
      putRecent(this.#clients, keyOf(hello), { client: { hostname, syncer }, atMs: nowMs }, MAX_REJECTED);
  }

  delete(client: Client): void {
    this.#clients.delete(keyOf(client));
  }

  list(nowMs: number): Client[] {
    return [...this.#clients.values()].flatMap(({ client, atMs }) => (nowMs - atMs < TTL_MS ? client : []));
  }
}

function keyOf({ hostname, syncer }: Client): string {
  return `${syncer} ${hostname}`;
}
