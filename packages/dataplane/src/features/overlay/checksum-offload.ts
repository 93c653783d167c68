import { hasErrno } from "@bulrush/netlink";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { Tunnel } from "./tunnel-check.ts";

/**
 * Keeps transmit checksum offload off on the tunnel devices if `ChecksumOffloadBroken` is set. Some NIC drivers corrupt
 * the checksums of encapsulated packets. Like Felix, it never turns offload back on.
 *
 * Each apply reads the devices again. The kernel reports a change of offload as a link event, which causes an apply.
 */
export class ChecksumOffload implements Reconciler {
  readonly #tunnels: readonly Tunnel[];

  constructor(config: DataplaneConfig, tunnels: readonly Tunnel[]) {
    this.#tunnels = config.checksumOffloadBroken && !config.RouteSyncDisabled ? tunnels : [];
  }

  apply(context: ApplyContext): void {
    const { kernel, log } = context;
    for (const device of this.#devices())
      try {
        if (!hasOffload(kernel, device)) continue;
        kernel.ethtool?.disableTxChecksum(device);
        log("info", "Disabled transmit checksum offload", { device });
      } catch (error) {
        context.fail(`disable checksum offload on ${device}`, error);
      }
  }

  inspect(kernel: Kernel): DriftItem[] {
    return this.#devices()
      .filter((name) => hasOffload(kernel, name))
      .map((name) => ({ kind: "device", name, state: "changed", detail: "checksum offload is on" }));
  }

  #devices(): string[] {
    return this.#tunnels.flatMap((tunnel) => tunnel.state()?.device ?? []);
  }
}

function hasOffload({ ethtool }: Kernel, device: string): boolean {
  try {
    return ethtool?.hasTxChecksum(device) === true;
  } catch (error) {
    // The tunnel's own reconciler reports a missing device.
    if (hasErrno(error, "ENODEV")) return false;
    throw error;
  }
}
