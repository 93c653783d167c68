import { type Clock, messageOf } from "@bulrush/base";
import { ADMIN_AUDIENCE, ADMIN_SERVICE_ACCOUNT } from "@bulrush/proto/admin";
import { FairPool } from "@bulrush/service";
import { bearerToken, type KubeFetch, type TokenVerifier } from "./token-verifier.ts";

type Decision = { readonly user: string } | { readonly status: 401 | 403 | 429 | 503; readonly error: string };

/** The fields of a TokenReview's or SubjectAccessReview's status that are used. */
interface ReviewStatus {
  readonly authenticated?: boolean;
  readonly user?: { readonly username: string };
  readonly allowed?: boolean;
}

interface Options {
  readonly fetch: KubeFetch;
  readonly verifier: TokenVerifier;
  readonly clock: Clock;
  /** Namespace of the ServiceAccount whose tokens users request to access Typha's admin API. */
  readonly namespace: string;
}

/**
 * The RBAC permission that callers of Typha's admin API need. It names a cluster-scoped virtual resource instead of the
 * request path, because Kubernetes lets every user get non-resource URLs under /api.
 */
const PERMISSION = { verb: "get", group: "bulrush.io", resource: "typha-admin" };
const MAX_REVIEWS = 16;
const REVIEW_TIMEOUT_MS = 4000;
const CACHE_MS = 10_000;
const MAX_CACHED = 256;
const BUSY: Decision = { status: 429, error: "Too many pending token reviews; try again" };

/** Authenticates admin API requests with a TokenReview and authorizes them with a SubjectAccessReview. */
export class AdminAuthorizer {
  /** The WWW-Authenticate header of a 401 response. The realm tells bulrushctl where to request a token. */
  readonly challenge: string;
  readonly #options: Options;
  readonly #reviews = new FairPool<AbortController>(MAX_REVIEWS);
  readonly #allowed = new Map<string, { readonly user: string; readonly untilMs: number }>();

  constructor(options: Options) {
    this.#options = options;
    this.challenge = `Bearer realm="${options.namespace}"`;
  }

  /**
   * Authorizes an admin API request from the client at `address`. Never throws: if the Kubernetes API server is
   * unavailable, the decision has HTTP status 503.
   */
  async authorize(authorization: string | undefined, address: string): Promise<Decision> {
    const { clock, verifier } = this.#options;
    const token = bearerToken(authorization);
    if (token === undefined) return this.#unauthenticated("A bearer token is required");
    const cached = this.#allowed.get(token);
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
    const create = async (apiVersion: string, kind: string, spec: object): Promise<ReviewStatus> => {
      const response = await fetch({
        op: `Create ${kind}`,
        method: "POST",
        path: `/apis/${apiVersion}/${kind.toLowerCase()}s`,
        body: JSON.stringify({ apiVersion, kind, spec }),
        timeoutMs: REVIEW_TIMEOUT_MS,
        skipRateLimit: hasAdminAudience,
        signal,
      });
      return (response as { status: ReviewStatus }).status;
    };
    // An empty `audiences` list selects the API server's own audience, for which ordinary user tokens are issued.
    const audiences = hasAdminAudience ? [ADMIN_AUDIENCE] : [];
    const identity = await create("authentication.k8s.io/v1", "TokenReview", { token, audiences });
    if (identity.authenticated !== true || identity.user === undefined)
      return this.#unauthenticated("The token is invalid or has expired");
    const { username: user, ...attributes } = identity.user;
    const spec = { ...attributes, user, resourceAttributes: PERMISSION };
    const { allowed } = await create("authorization.k8s.io/v1", "SubjectAccessReview", spec);
    if (allowed !== true) {
      const { verb, resource, group } = PERMISSION;
      return {
        status: 403,
        error: `User ${user} cannot ${verb} ${resource}.${group}. Bind ClusterRole ${ADMIN_SERVICE_ACCOUNT}.`,
      };
    }
    if (this.#allowed.size >= MAX_CACHED) this.#allowed.clear();
    this.#allowed.set(token, { user, untilMs: clock.monotonicMs() + CACHE_MS });
    return { user };
  }

  #unauthenticated(reason: string): Decision {
    const command = `kubectl -n ${this.#options.namespace} create token ${ADMIN_SERVICE_ACCOUNT} --audience ${ADMIN_AUDIENCE}`;
    return { status: 401, error: `${reason}. To get a token, run: ${command}` };
  }
}
