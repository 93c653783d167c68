import { type Clock, messageOf, putRecent } from "@bulrush/base";
import type { KubeFetch } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT } from "@bulrush/proto/admin";
import { FairPool } from "@bulrush/runtime";
import {
  type AccessReviewer,
  ADMIN_PERMISSION,
  REVIEW_CACHE_MS,
  REVIEW_TIMEOUT_MS,
  type UserInfo,
} from "./access-reviewer.ts";
import { bearerToken, type TokenVerifier } from "./token-verifier.ts";

type Decision = { readonly user: UserInfo } | { readonly status: 401 | 403 | 429 | 503; readonly error: string };

interface Options {
  readonly fetch: KubeFetch;
  readonly verifier: TokenVerifier;
  readonly reviewer: AccessReviewer;
  readonly clock: Clock;
  /** Namespace of the ServiceAccount whose tokens users request to access Typha's admin API. */
  readonly namespace: string;
}

/** Concurrent token reviews. A further one is refused, or replaces one of the namespace or address with the most. */
const MAX_REVIEWS = 16;
/** Cached authenticated tokens. Beyond this number, the oldest is evicted. */
const MAX_CACHED = 256;
const BUSY: Decision = { status: 429, error: "Too many pending token reviews; try again" };

/** Authenticates admin API requests with a TokenReview and authorizes them with a SubjectAccessReview. */
export class AdminAuthorizer {
  /** The WWW-Authenticate header of a 401 response. The realm tells bulrushctl where to request a token. */
  readonly challenge: string;
  readonly #options: Options;
  readonly #reviews = new FairPool<AbortController>(MAX_REVIEWS);
  readonly #users = new Map<string, { readonly user: UserInfo; readonly untilMs: number }>();

  constructor(options: Options) {
    this.#options = options;
    this.challenge = `Bearer realm="${options.namespace}"`;
  }

  /**
   * Authorizes an admin API request from the client at `address`. Never throws: if the Kubernetes API server is
   * unavailable, the decision has HTTP status 503.
   */
  async authorize(authorization: string | undefined, address: string): Promise<Decision> {
    const decision = await this.authenticate(authorization, address);
    try {
      if (!("user" in decision) || (await this.#options.reviewer.isAdmin(decision.user))) return decision;
      const { verb, resource, group } = ADMIN_PERMISSION;
      const error = `User ${decision.user.username} cannot ${verb} ${resource}.${group}. Bind ClusterRole ${ADMIN_SERVICE_ACCOUNT}.`;
      return { status: 403, error };
    } catch (error) {
      return { status: 503, error: messageOf(error) };
    }
  }

  /** Like {@link authorize}, but accepts any user. */
  async authenticate(authorization: string | undefined, address: string): Promise<Decision> {
    const { clock, verifier } = this.#options;
    const token = bearerToken(authorization);
    if (token === undefined) return this.#unauthenticated("A bearer token is required");
    const cached = this.#users.get(token);
    if (cached !== undefined && clock.monotonicMs() < cached.untilMs) return cached;

    // Share the concurrent token reviews fairly between callers. A caller with a validly signed token is identified by
    // the token's namespace, because all loopback clients have the same address. Such a caller also skips the rate
    // limit, so a flood of invalid tokens cannot delay it.
    const claims = await verifier.verify(token, ADMIN_AUDIENCE).catch(() => undefined);
    const review = new AbortController();
    const evicted = this.#reviews.offer(claims?.sub?.replace(/:[^:]*$/, "") ?? address, review);
    if (evicted === review) return BUSY;
    evicted?.abort();
    try {
      return await this.#review(token, claims !== undefined, review.signal);
    } catch (error) {
      return review.signal.aborted ? BUSY : { status: 503, error: `Failed to review the token: ${messageOf(error)}` };
    } finally {
      this.#reviews.delete(review);
    }
  }

  async #review(token: string, hasAdminAudience: boolean, signal: AbortSignal): Promise<Decision> {
    const { fetch, clock } = this.#options;
    // An empty `audiences` list selects the API server's own audience, for which ordinary user tokens are issued.
    const audiences = hasAdminAudience ? [ADMIN_AUDIENCE] : [];
    const api = await typedApi(fetch, "AuthenticationV1Api", {
      op: "Create TokenReview",
      timeoutMs: REVIEW_TIMEOUT_MS,
      skipRateLimit: hasAdminAudience,
      signal,
    });
    const body = { apiVersion: "authentication.k8s.io/v1", kind: "TokenReview", spec: { token, audiences } };
    const { status } = await api.createTokenReview({ body });
    const { authenticated, user } = status ?? {};
    if (authenticated !== true || user === undefined)
      return this.#unauthenticated("The token is invalid or has expired");
    putRecent(this.#users, token, { user, untilMs: clock.monotonicMs() + REVIEW_CACHE_MS }, MAX_CACHED);
    return { user };
  }

  /** Like {@link authenticate}, for a port that anyone can reach: a forged token causes no request to the API server. */
  async authenticateSigned(authorization: string, address: string): Promise<Decision> {
    try {
      await this.#options.verifier.verify(bearerToken(authorization) ?? "", ADMIN_AUDIENCE);
    } catch {
      return { status: 401, error: `A valid ServiceAccount token with audience ${ADMIN_AUDIENCE} is required` };
    }
    return this.authenticate(authorization, address);
  }

  #unauthenticated(reason: string): Decision {
    const command = `kubectl -n ${this.#options.namespace} create token ${ADMIN_SERVICE_ACCOUNT} --audience ${ADMIN_AUDIENCE}`;
    return { status: 401, error: `${reason}. To get a token, run: ${command}` };
  }
}
