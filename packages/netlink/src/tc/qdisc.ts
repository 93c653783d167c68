/** Parameters of a token bucket qdisc; see tc-tbf(8). Sizes are in bytes and include link-layer headers. */
export interface TokenBucket {
  /** Sustained rate in bytes per second. Must be positive. */
  readonly rate: number;
  /** Token bucket size in bytes. Packets larger than the bucket are dropped. */
  readonly burst: number;
  /** Maximum number of queued bytes. Excess packets are dropped. */
  readonly limit: number;
  /** Maximum rate of a burst in bytes per second. Must exceed `rate`. Unlimited if absent. */
  readonly peakRate?: number;
  /** Size of the peak rate bucket in bytes, which also limits the packet size. Required with `peakRate`. */
  readonly peakBurst?: number;
}

/** Parent handle of an interface's root (egress) qdisc: TC_H_ROOT in linux/pkt_sched.h. */
export const QDISC_ROOT = 0xffffffff;
/** Parent handle of an interface's ingress qdisc: TC_H_INGRESS in linux/pkt_sched.h. */
export const QDISC_INGRESS = 0xfffffff1;
/** Handle of the ingress qdisc (`ffff:`), which ingress filters use as their parent. */
export const INGRESS_HANDLE = 0xffff0000;

/** A qdisc to install: a root token bucket, or an ingress qdisc to which filters can attach. */
export type QdiscSpec =
  | { readonly kind: "tbf"; readonly device: number; readonly bucket: TokenBucket }
  | { readonly kind: "ingress"; readonly device: number };

/** A queueing discipline (qdisc) as reported by the kernel. */
export interface Qdisc {
  readonly device: number;
  /** Qdisc type, such as "tbf", "ingress", "noqueue" or "fq_codel". */
  readonly kind: string;
  readonly handle: number;
  /** Parent handle: {@link QDISC_ROOT}, {@link QDISC_INGRESS} or a class ID. */
  readonly parent: number;
  /** Parameters of a "tbf" qdisc. The kernel rounds burst sizes to 64 ns of transmission time. */
  readonly bucket?: TokenBucket;
}

/** Redirects all ingress traffic of interface `device` to the egress of interface `to`. Requires an ingress qdisc. */
export interface Redirect {
  readonly device: number;
  readonly to: number;
}

/** A filter on an interface's ingress qdisc, as reported by the kernel. */
export interface Filter {
  readonly device: number;
  /** Classifier type, such as "u32", "bpf" or "matchall". */
  readonly kind: string;
  /** Index of the target interface, if the filter redirects packets. */
  readonly redirectTo?: number;
}
