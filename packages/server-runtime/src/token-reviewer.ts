import { hash } from "node:crypto";
import { type Clock, messageOf, putRecent } from "@bulrush/base";
import type { KubeFetch } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { FairPool } from "@bulrush/runtime";
import { REVIEW_TIMEOUT_MS, type UserInfo } from "./access-reviewer.ts";

/** The owner of a token, or the HTTP status and the reason with which to refuse it. */
export type TokenDecision = { readonly user: UserInfo } | { readonly status: 401 | 429 | 503; readonly error: string };

interface Options {
  readonly fetch: KubeFetch;
  readonly clock: Clock;
  /** Concurrent reviews. A further one is refused, or replaces one of the caller with the most. */
  readonly maxReviews: number;
  /** How long an accepted token needs no further review. */
  readonly cacheMs: number;
}

/** A refused token keeps its slot and its answer for this long, which limits the rate of such reviews. */
const REFUSAL_MS = 4000;
/** Cached decisions, which is enough for every node. Beyond this number, the oldest is evicted. */
const MAX_CACHED = 10_000;
const BUSY: TokenDecision = { status: 429, error: "Too many pending token reviews; try again" };
const INVALID: TokenDecision = { status: 401, error: "The token is invalid or has expired" };

/**
 * Asks the API server who owns a token. Anyone who reaches a port can send tokens, so callers share a fixed number of
 * slots fairly. Valid tokens pass as fast as the API server answers, and invalid ones at `maxReviews` per 4 s.
 */
export class TokenReviewer {
  readonly #options: Options;
  readonly #slots: FairPool<AbortController>;
  readonly #decisions = new Map<string, { readonly decision: TokenDecision; readonly untilMs: number }>();

  constructor(options: Options) {
    this.#options = options;
    this.#slots = new FairPool(options.maxReviews);
  }

  /**
   * Never rejects: if the API server is unavailable, the decision has status 503.
   *
   * @param audience The audience that the token must have, or undefined for the API server's own.
   * @param caller The name under which the review takes a slot, such as the client's address.
   */
  async review(token: string, audience: string | undefined, caller: string): Promise<TokenDecision> {
    const { clock, cacheMs } = this.#options;
    const key = hash("sha256", `${audience ?? ""} ${token}`, "base64");
    const cached = this.#decisions.get(key);
    if (cached !== undefined && clock.monotonicMs() < cached.untilMs) return cached.decision;

    const slot = new AbortController();
    const evicted = this.#slots.offer(caller, slot);
    if (evicted === slot) return BUSY;
    evicted?.abort();
    const release = (): void => void this.#slots.delete(slot);
    try {
      const user = await this.#authenticate(token, audience, slot.signal);
      const decision = user === undefined ? INVALID : { user };
      const untilMs = clock.monotonicMs() + (user === undefined ? REFUSAL_MS : cacheMs);
      putRecent(this.#decisions, key, { decision, untilMs }, MAX_CACHED);
      if (user === undefined) clock.after(REFUSAL_MS, release);
      else release();
      return decision;
    } catch (error) {
      // An API server that is failing must not be flooded either.
      clock.after(REFUSAL_MS, release);
      return slot.signal.aborted ? BUSY : { status: 503, error: `Failed to review the token: ${messageOf(error)}` };
    }
  }

  async #authenticate(token: string, audience: string | undefined, signal: AbortSignal): Promise<UserInfo | undefined> {
    const api = await typedApi(this.#options.fetch, "AuthenticationV1Api", {
      op: "Create TokenReview",
      timeoutMs: REVIEW_TIMEOUT_MS,
      // Callers share the slots fairly, whereas one caller could fill the rate limiter's queue.
      skipRateLimit: true,
      signal,
    });
    const audiences = audience === undefined ? [] : [audience];
    const body = { apiVersion: "authentication.k8s.io/v1", kind: "TokenReview", spec: { token, audiences } };
    const { status } = await api.createTokenReview({ body });
    // An authenticator that knows nothing of audiences accepts a token without confirming one.
    const hasAudience = audience === undefined || status?.audiences?.includes(audience) === true;
    return status?.authenticated === true && hasAudience ? status.user : undefined;
  }
}
