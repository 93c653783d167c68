import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Tunnel } from "./tunnel-check.ts";

/**
 * Reports a new VXLAN or IPIP device to the interface monitor, which requests another apply. That apply adds the
 * device's routes before the update is acknowledged. The kernel's notification would arrive after the acknowledgment.
 *
 * WireGuard needs no such step, because its reconciler reads the device and writes the routes itself.
 */
export class TunnelInterfaces implements Reconciler {
  readonly #tunnels: readonly Tunnel[];
  readonly #detectLinkUp: (name: string) => void;

  /** @param detectLinkUp See `InterfaceMonitor.detectLinkUp`. */
  constructor(tunnels: readonly Tunnel[], detectLinkUp: (name: string) => void) {
    this.#tunnels = tunnels;
    this.#detectLinkUp = detectLinkUp;
  }

  apply(context: ApplyContext): void {
    const devices = this.#tunnels.flatMap((tunnel) => tunnel.state()?.device ?? []);
    for (const device of devices)
      try {
        this.#detectLinkUp(device);
      } catch (error) {
        context.fail(`read ${device}`, error);
      }
  }
}
