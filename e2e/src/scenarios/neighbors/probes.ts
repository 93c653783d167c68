import type { Resource } from "@bulrush/model";
import type { Host } from "./host.ts";

/** One connection or datagram, which must be echoed. */
export interface Probe {
  readonly from: Host;
  /** A target of e2e/tools/echo, such as `tcp/192.0.2.1:80`. */
  readonly target: string;
}

/** Returns a probe for each address and protocol. */
export function probes(
  from: Host,
  addresses: readonly string[],
  port: number,
  protocols: readonly string[] = ["tcp", "udp"],
): Probe[] {
  return addresses.flatMap((address) => {
    const host = address.includes(":") ? `[${address}]` : address;
    return protocols.map((protocol) => ({ from, target: `${protocol}/${host}:${port}` }));
  });
}

/** The probes of each phase: without Bulrush, with it, and under a deny-all. */
export interface Checks {
  /** Traffic of pods, which passes until the deny-all. */
  readonly pods?: readonly Probe[];
  /** Traffic that no pod policy governs, which always passes. */
  readonly own?: readonly Probe[];
  /** Traffic that the neighbor blocks, which never passes. */
  readonly blocked?: readonly Probe[];
  /** Manifests that protect a node in a last phase, and the probes that pass and fail under them. */
  readonly hostPolicy?: {
    readonly manifests: readonly Resource[];
    readonly allowed: readonly Probe[];
    readonly denied: readonly Probe[];
  };
  /** Makes the neighbor do its work, such as a failover, before the probes of each phase. */
  readonly exercise?: () => Promise<unknown>;
}
