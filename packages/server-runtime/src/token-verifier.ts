import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTPayload, jwtVerify } from "jose";
import { type Clock, hasCode, messageOf, sleep } from "@bulrush/base";
import { KubeError, type KubeFetch } from "@bulrush/kube";

const REFRESH_INTERVAL_MS = 60_000;
/** Minimum time between fetches of the API server's token signing keys, because any client can trigger a fetch. */
const MIN_REFRESH_INTERVAL_MS = 1000;
/**
 * Timeout of the token verifier's API server requests. It is well below the handshake timeout, because a client's
 * handshake may have to wait for such a request.
 */
const REQUEST_TIMEOUT_MS = 3000;
/** Time that kubelets get to renew expired tokens after an API server outage. */
const RENEWAL_GRACE_MS = 600_000;
const CLOCK_SKEW_SECS = 60;

/**
 * Returns the token of an `Authorization: Bearer` header, if it is printable ASCII. The API server ignores Unicode
 * white space in a token, so that one token would have countless spellings, each of which needs a review.
 */
export function bearerToken(authorization: string | undefined): string | undefined {
  return /^Bearer +([!-~]+)$/i.exec(authorization ?? "")?.[1];
}

/**
 * Verifies ServiceAccount tokens against cached copies of the cluster's public keys, so that verification works while
 * the API server is down. Kubelets cannot renew tokens during such an outage, so a token that was valid when the outage
 * began is accepted until shortly after it ends.
 */
export class TokenVerifier {
  readonly #fetch: KubeFetch;
  readonly #clock: Clock;
  #keys = createLocalJWKSet({ keys: [] });
  #hasKeys = false;
  #keysProblem: string | undefined;
  /** False if the API server has no keys to publish, which is the case if its issuer is no HTTPS URL. */
  #publishesKeys = true;
  #lastOutageMs = -Infinity;
  /**
   * Monotonic time at which the API server was last known to be healthy. After an outage, this time is not updated
   * until kubelets have had a grace period to renew their tokens.
   */
  #lastHealthyMs = -Infinity;
  #nextRefreshMs = -Infinity;
  #refreshed: Promise<unknown> = Promise.resolve();

  constructor(fetch: KubeFetch, clock: Clock) {
    this.#fetch = fetch;
    this.#clock = clock;
  }

  /**
   * Periodically fetches the cluster's token verification keys until `signal` aborts, so that they are already cached
   * if the API server goes down. Never rejects.
   */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#refresh();
      const isRetryDue = this.#keysProblem !== undefined && this.#publishesKeys;
      const delayMs = isRetryDue ? REQUEST_TIMEOUT_MS : REFRESH_INTERVAL_MS;
      await sleep(this.#clock, delayMs, signal).catch(() => {});
    }
  }

  /** Returns the claims of a token. Rejects if its signature, audience or validity period is wrong. */
  async verify(token: string, audience?: string): Promise<JWTPayload> {
    try {
      return await this.#verifyOffline(token, audience);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWTExpired)) throw error;
    }
    // Fetch the cluster's public keys and verify again. The keys may have been rotated, or the fetch may reveal an API
    // server outage, during which expired tokens are accepted.
    await this.#refresh();
    return this.#verifyOffline(token, audience).catch((cause: unknown) => {
      if (cause instanceof errors.JWKSNoMatchingKey && this.#keysProblem !== undefined)
        throw new Error(this.#keysProblem, { cause });
      throw cause;
    });
  }

  /** Returns whether the cluster's keys show that it did not sign a token. Without any keys, returns false. */
  async isForged(token: string): Promise<boolean> {
    try {
      await this.verify(token);
      return false;
    } catch (error) {
      // The claims are checked only after the signature.
      const isSigned = error instanceof errors.JWTExpired || error instanceof errors.JWTClaimValidationFailed;
      return this.#hasKeys && !isSigned;
    }
  }

  async #verifyOffline(token: string, audience: string | undefined): Promise<JWTPayload> {
    const outageSecs = this.#isInGrace() ? (this.#clock.monotonicMs() - this.#lastHealthyMs) / 1000 : 0;
    const { payload } = await jwtVerify(token, this.#keys, {
      ...(audience !== undefined && { audience }),
      requiredClaims: ["exp", "sub"],
      currentDate: new Date(this.#clock.nowMs()),
      clockTolerance: Math.min(CLOCK_SKEW_SECS + outageSecs, Number.MAX_SAFE_INTEGER),
    });
    return payload;
  }

  #isInGrace(): boolean {
    return this.#clock.monotonicMs() - this.#lastOutageMs < RENEWAL_GRACE_MS;
  }

  #refresh(): Promise<unknown> {
    if (this.#clock.monotonicMs() >= this.#nextRefreshMs) {
      this.#nextRefreshMs = Infinity;
      this.#refreshed = Promise.all([this.#loadKeys(), this.#detectOutage()]).then(() => {
        this.#nextRefreshMs = this.#clock.monotonicMs() + MIN_REFRESH_INTERVAL_MS;
      });
    }
    return this.#refreshed;
  }

  async #loadKeys(): Promise<void> {
    try {
      const { keys } = (await this.#get("/openid/v1/jwks")) as JSONWebKeySet;
      // The API server lists a key once for each file that has it, and jose refuses a token that several keys match.
      const distinct = new Map(keys.map((key) => [JSON.stringify(key), key]));
      this.#keys = createLocalJWKSet({ keys: [...distinct.values()] });
      this.#hasKeys = true;
      this.#keysProblem = undefined;
    } catch (error) {
      this.#publishesKeys = !hasCode(error, "KUBE_NOT_FOUND");
      this.#keysProblem = `Cannot load the cluster's signing keys: ${messageOf(error)}`;
    }
  }

  /**
   * Detects an API server outage by reading a Namespace. Fetching the token signing keys is not enough: an API server
   * that has lost etcd still serves the keys, but cannot issue tokens.
   */
  async #detectOutage(): Promise<void> {
    try {
      await this.#get("/api/v1/namespaces/default");
    } catch (error) {
      const hasResponded = error instanceof KubeError && [403, 404].includes(Number(error.data["status"]));
      if (!hasResponded) this.#lastOutageMs = this.#clock.monotonicMs();
    }
    if (!this.#isInGrace()) this.#lastHealthyMs = this.#clock.monotonicMs();
  }

  #get(path: string): Promise<unknown> {
    const headers = { accept: "application/json, application/jwk-set+json" };
    return this.#fetch({ op: `Get ${path}`, path, headers, timeoutMs: REQUEST_TIMEOUT_MS, skipRateLimit: true });
  }
}
