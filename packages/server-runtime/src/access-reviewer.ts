import { hash } from "node:crypto";
import { type Clock, messageOf, putRecent } from "@bulrush/base";
import type { KubeFetch } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
import { FairPool } from "@bulrush/runtime";
import type { V1ResourceAttributes, V1SubjectAccessReviewSpec } from "@kubernetes/client-node";
import { httpError } from "./http-app.ts";

/** A Kubernetes user, as in an AdmissionReview or a TokenReview. */
export interface UserInfo {
  readonly username?: string | undefined;
  readonly uid?: string | undefined;
  readonly groups?: readonly string[] | undefined;
  readonly extra?: Readonly<Record<string, readonly string[]>> | undefined;
}

/**
 * The RBAC permission for all of Typha's admin API. It names a cluster-scoped virtual resource instead of the request
 * path, because Kubernetes lets every user get non-resource URLs under /api.
 */
export const ADMIN_PERMISSION = { verb: "get", group: "bulrush.io", resource: "typha-admin" };
/** A token or access review fails if the API server is silent for this long. */
export const REVIEW_TIMEOUT_MS = 4000;
export const REVIEW_CACHE_MS = 10_000;
/** Concurrent access reviews. A further one is refused, or replaces one of the tenant with the most. */
const MAX_REVIEWS = 64;
/** Cached results of access reviews. Beyond this number, the oldest is evicted. */
const MAX_CACHED = 4096;

/**
 * Returns the tenant that a user's requests count against. All ServiceAccounts of a namespace are one tenant, because
 * the namespace's owner can create any number of them.
 */
export function tenantOf(username: string): string {
  return /^system:serviceaccount:[^:]*/.exec(username)?.[0] ?? username;
}

/** Asks Kubernetes what users may do, with SubjectAccessReviews. Methods reject with HTTP status 503 if it cannot. */
export class AccessReviewer {
  readonly #fetch: KubeFetch;
  readonly #clock: Clock;
  readonly #reviews = new FairPool<AbortController>(MAX_REVIEWS);
  readonly #results = new Map<string, { readonly isAllowed: Promise<boolean>; readonly untilMs: number }>();

  constructor(fetch: KubeFetch, clock: Clock) {
    this.#fetch = fetch;
    this.#clock = clock;
  }

  isAdmin(user: UserInfo): Promise<boolean> {
    return this.#isAllowed(user, ADMIN_PERMISSION);
  }

  /** Implements `FlowAccess.canRead`. */
  async canReadFlows(user: UserInfo, namespace: string | undefined): Promise<boolean> {
    if (await this.isAdmin(user)) return true;
    return this.#isAllowed(user, { verb: "list", resource: "pods", ...(namespace !== undefined && { namespace }) });
  }

  #isAllowed(
    { username: user = "", uid, groups, extra }: UserInfo,
    resourceAttributes: V1ResourceAttributes,
  ): Promise<boolean> {
    const spec = { user, uid, groups, extra, resourceAttributes } as V1SubjectAccessReviewSpec;
    const key = hash("sha256", JSON.stringify(spec));
    const nowMs = this.#clock.monotonicMs();
    const cached = this.#results.get(key);
    if (cached !== undefined && nowMs < cached.untilMs) return cached.isAllowed;
    const isAllowed = this.#review(user, spec).catch((error: unknown) => {
      this.#results.delete(key);
      throw httpError(503, `Failed to review the permissions of ${user}: ${messageOf(error)}`);
    });
    putRecent(this.#results, key, { isAllowed, untilMs: nowMs + REVIEW_CACHE_MS }, MAX_CACHED);
    return isAllowed;
  }

  async #review(user: string, spec: V1SubjectAccessReviewSpec): Promise<boolean> {
    const review = new AbortController();
    // A full pool evicts another review or refuses this one.
    const dropped = this.#reviews.offer(tenantOf(user), review);
    dropped?.abort(new Error("too many reviews are pending"));
    try {
      const api = await typedApi(this.#fetch, "AuthorizationV1Api", {
        op: "Create SubjectAccessReview",
        timeoutMs: REVIEW_TIMEOUT_MS,
        // Users share the pool fairly, whereas one user could fill the rate limiter's queue.
        skipRateLimit: true,
        signal: review.signal,
      });
      const body = { apiVersion: "authorization.k8s.io/v1", kind: "SubjectAccessReview", spec };
      const { status } = await api.createSubjectAccessReview({ body });
      return status?.allowed === true;
    } finally {
      this.#reviews.delete(review);
    }
  }
}
