/** Disables connection tracking for the packet. */
export interface NotrackExpression {
  readonly name: "notrack";
}
