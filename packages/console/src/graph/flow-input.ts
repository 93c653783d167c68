/** A flow as the user entered it in the Explain form. */
export interface FlowInput {
  readonly from: string;
  readonly to: string;
  readonly protocol: string;
  /** The destination port, or "" for protocols without ports. */
  readonly port: string;
  readonly sourcePort?: string;
  readonly icmpType?: string;
  readonly icmpCode?: string;
  readonly ipVersion?: string;
}
