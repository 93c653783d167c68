import { hash } from "node:crypto";
import { type Clock, messageOf, putRecent } from "@bulrush/base";
import { FairPool } from "@bulrush/service";
import { httpError } from "./http-app.ts";
import type { KubeFetch } from "./token-verifier.ts";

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
export const REVIEW_TIMEOUT_MS = 4000;
export const REVIEW_CACHE_MS = 10_000;
const MAX_REVIEWS = 64;
const MAX_CACHED = 4096;

/** Returns the owner of a user's share of a limit. A tenant can create any number of ServiceAccounts. */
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
    return (await this.isAdmin(user)) || this.#isAllowed(user, { verb: "list", resource: "pods", namespace });
  }

  #isAllowed({ username: user = "", uid, groups, extra }: UserInfo, resourceAttributes: object): Promise<boolean> {
    const spec = { user, uid, groups, extra, resourceAttributes };
    const body = JSON.stringify({ apiVersion: "authorization.k8s.io/v1", kind: "SubjectAccessReview", spec });
    const [key, nowMs] = [hash("sha256", body), this.#clock.monotonicMs()];
    const cached = this.#results.get(key);
    if (cached !== undefined && nowMs < cached.untilMs) return cached.isAllowed;
    const isAllowed = this.#review(user, body).catch((error: unknown) => {
      this.#results.delete(key);
      throw httpError(503, `Failed to review the permissions of ${user}: ${messageOf(error)}`);
    });
    putRecent(this.#results, key, { isAllowed, untilMs: nowMs + REVIEW_CACHE_MS }, MAX_CACHED);
    return isAllowed;
  }

  async #review(user: string, body: string): Promise<boolean> {
    const review = new AbortController();
    this.#reviews.offer(tenantOf(user), review)?.abort(new Error("too many reviews are pending"));
    try {
      const response = await this.#fetch({
        op: "Create SubjectAccessReview",
        method: "POST",
        path: "/apis/authorization.k8s.io/v1/subjectaccessreviews",
        body,
        timeoutMs: REVIEW_TIMEOUT_MS,
        // Users share the pool fairly, whereas one user could fill the rate limiter's queue.
        skipRateLimit: true,
        signal: review.signal,
      });
      return (response as { status: { allowed?: boolean } }).status.allowed === true;
    } finally {
      this.#reviews.delete(review);
    }
  }
}
