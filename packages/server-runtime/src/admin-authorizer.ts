import { decodeJwt } from "jose";
import { type Clock, messageOf } from "@bulrush/base";
import type { KubeFetch } from "@bulrush/kube";
import { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT } from "@bulrush/proto/admin";
import { type AccessReviewer, ADMIN_PERMISSION, REVIEW_CACHE_MS } from "./access-reviewer.ts";
import { type TokenDecision, TokenReviewer } from "./token-reviewer.ts";
import { bearerToken, type TokenVerifier } from "./token-verifier.ts";

type Decision = TokenDecision | { readonly status: 403; readonly error: string };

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

/** Authenticates admin API requests with a TokenReview and authorizes them with a SubjectAccessReview. */
export class AdminAuthorizer {
  /** The WWW-Authenticate header of a 401 response. The realm tells bulrushctl where to request a token. */
  readonly challenge: string;
  readonly #options: Options;
  readonly #tokens: TokenReviewer;
  /** Set while the latest review has failed. Failed reviews keep their slots, so a full pool is then only a symptom. */
  #failure: Decision | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#tokens = new TokenReviewer({ ...options, maxReviews: MAX_REVIEWS, cacheMs: REVIEW_CACHE_MS });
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
    const token = bearerToken(authorization);
    if (token === undefined) return this.#unauthenticated("A bearer token is required");
    // A caller with a validly signed token is identified by the token's namespace, because all loopback clients have
    // the same address.
    const claims = await this.#options.verifier.verify(token, ADMIN_AUDIENCE).catch(() => undefined);
    const caller = claims?.sub?.replace(/:[^:]*$/, "") ?? address;
    // Ordinary user tokens are issued for the API server's own audience.
    const audience = claimsAdminAudience(token) ? ADMIN_AUDIENCE : undefined;
    const decision = await this.#tokens.review(token, audience, caller);
    const status = "status" in decision ? decision.status : 200;
    if (status === 429) return this.#failure ?? decision;
    this.#failure = status === 503 ? decision : undefined;
    return "status" in decision && status === 401 ? this.#unauthenticated(decision.error) : decision;
  }

  /**
   * Like {@link authenticate}, for a port that anyone can reach. It accepts only the admin audience. If the cluster
   * publishes its signing keys, a forged token causes no review.
   */
  async authenticateSigned(authorization: string, address: string): Promise<Decision> {
    const token = bearerToken(authorization) ?? "";
    if (!claimsAdminAudience(token) || (await this.#options.verifier.isForged(token)))
      return { status: 401, error: `A valid ServiceAccount token with audience ${ADMIN_AUDIENCE} is required` };
    return this.authenticate(authorization, address);
  }

  #unauthenticated(reason: string): Decision {
    const command = `kubectl -n ${this.#options.namespace} create token ${ADMIN_SERVICE_ACCOUNT} --audience ${ADMIN_AUDIENCE}`;
    return { status: 401, error: `${reason}. To get a token, run: ${command}` };
  }
}

/** Reads the audience without verifying the token. It only selects the audience that the review must confirm. */
function claimsAdminAudience(token: string): boolean {
  try {
    return [decodeJwt(token).aud].flat().includes(ADMIN_AUDIENCE);
  } catch {
    return false;
  }
}
