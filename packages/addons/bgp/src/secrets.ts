import { Backoff, hasCode, messageOf, sleep } from "@bulrush/base";
import { followChanges, listAll } from "@bulrush/kube";
import { fieldsOf, type JsonObject } from "@bulrush/model";
import type { PasswordLookup } from "./config/resources.ts";
import type { Context } from "./context.ts";

/** How long the first read of a Secret may delay a new configuration. */
const FIRST_READ_MS = 2000;

interface Secret {
  readonly stop: AbortController;
  readonly sinceMs: number;
  /** Values in base64. Empty if the Secret does not exist, and undefined until it has been read. */
  data?: JsonObject;
  error?: unknown;
}

interface SecretsOptions extends Context {
  readonly namespace: string;
  readonly onChange: () => void;
}

/** Watches each Secret whose passwords are in use. */
export class Secrets {
  readonly #options: SecretsOptions;
  readonly #watched = new Map<string, Secret>();

  constructor(options: SecretsOptions) {
    this.#options = options;
  }

  /**
   * Calls `use` with a password lookup, and from then on watches exactly the Secrets that it asked for. Returns its
   * result, or undefined if a Secret is about to arrive.
   * A result without text leaves BIRD's configuration in place, so it also keeps that configuration's watches.
   */
  track<T extends { readonly text: string | undefined }>(use: (password: PasswordLookup) => T): T | undefined {
    const { clock } = this.#options;
    const unused = new Map(this.#watched);
    const awaited = new Set<string>();
    const result = use((name, key) => {
      unused.delete(name);
      const { data, error, sinceMs } = this.#watched.get(name) ?? this.#start(name);
      const value = data?.[key];
      if ((data ?? error) === undefined && clock.monotonicMs() - sinceMs < FIRST_READ_MS) awaited.add(name);
      return typeof value === "string" ? Buffer.from(value, "base64").toString() : undefined;
    });
    if (result.text === undefined) return result;
    for (const [name, { stop }] of unused) {
      stop.abort();
      this.#watched.delete(name);
    }
    return awaited.size > 0 ? undefined : result;
  }

  problems(): string[] {
    return [...this.#watched].flatMap(([name, { data, error }]) => {
      const prefix = `Cannot watch Secret ${this.#options.namespace}/${name}`;
      if (hasCode(error, "KUBE_UNAUTHORIZED"))
        return `${prefix}: access denied. Add it to the chart value networking.bgp.secrets.`;
      // An outage of the API server is no fault of BGP once the Secret is known.
      if (error === undefined || data !== undefined) return [];
      // A parser's message quotes its input.
      return `${prefix}: ${hasCode(error, "KUBE_MALFORMED") ? "malformed response" : messageOf(error)}`;
    });
  }

  #start(name: string): Secret {
    const secret = { stop: new AbortController(), sinceMs: this.#options.clock.monotonicMs() };
    this.#watched.set(name, secret);
    void this.#watch(name, secret);
    return secret;
  }

  async #watch(name: string, secret: Secret): Promise<void> {
    const { clock, kube, namespace, onChange, random } = this.#options;
    const signal = AbortSignal.any([this.#options.signal, secret.stop.signal]);
    const collection = { apiVersion: "v1", plural: "secrets", namespace, name };
    const backoff = new Backoff({ initialMs: 500, maxMs: 15_000 }, random);
    const set = (object: unknown): void => {
      secret.data = fieldsOf(fieldsOf(object)["data"]);
      onChange();
    };
    while (!signal.aborted) {
      try {
        const { items, revision } = await listAll(await kube(), collection, signal, fieldsOf);
        set(items[0]);
        const onOpen = (): void => {
          secret.error = undefined;
        };
        for await (const events of followChanges(await kube(), collection, { revision, signal, clock, onOpen })) {
          for (const { type, object } of events) set(type === "deleted" ? undefined : object);
          backoff.reset();
        }
      } catch (error) {
        secret.error = error;
      }
      await sleep(clock, backoff.nextMs(), signal).catch(() => {});
    }
  }
}
