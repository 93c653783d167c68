/** Thrown when an analysis reaches the limit of its work. */
export class LimitReached extends Error {}
