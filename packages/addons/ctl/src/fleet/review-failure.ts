/**
 * Typha and the manager ask the API server about each token, so they refuse every request while they cannot use it.
 * That refusal is all that a client learns about the fault.
 */
import type { ReviewFailure } from "@bulrush/fleet";

/** The start of the body of a 503 response after a failed TokenReview or SubjectAccessReview. */
const FAILED_REVIEW = /^\{"error":"(?:Failed to review the token: |(?=Create SubjectAccessReview))(.*)"\}$/;
/** The server sheds load by itself, which says nothing about the API server. */
const OVERLOADED = /too many reviews are pending/;
const REFUSED = /forbidden|unauthorized/i;

/** A server could not verify a token, for a reason that is not the user's. */
export class ReviewError extends Error {
  readonly failure: ReviewFailure;

  constructor(failure: ReviewFailure) {
    const fault = failure.isRefused ? "is refused by" : "cannot reach";
    super(`the server ${fault} the Kubernetes API server, so it cannot verify any token: ${failure.cause}`);
    this.failure = failure;
  }
}

/** Returns the error that the body of a 503 response stands for, or undefined if it has another cause. */
export function parseReviewError(body: string): ReviewError | undefined {
  const cause = FAILED_REVIEW.exec(body)?.[1]?.replaceAll('\\"', '"');
  if (cause === undefined || OVERLOADED.test(cause)) return undefined;
  return new ReviewError({ cause, isRefused: REFUSED.test(cause) });
}

/** Searches an error and its causes. */
export function reviewFailureOf(error: unknown): ReviewFailure | undefined {
  if (error instanceof ReviewError) return error.failure;
  return error instanceof Error ? reviewFailureOf(error.cause) : undefined;
}
