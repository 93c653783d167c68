import { isDeepStrictEqual } from "node:util";
import type { Link, Neighbor } from "@bulrush/netlink";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { isOwnTunnel } from "../../kernel/interface-names.ts";
import { isActiveTunnel, readTunnelDevices, type TunnelDevice } from "../../kernel/tunnel-devices.ts";

/** Follows the host's tunnel devices and their peers. Must run before the policy reconciler. */
export class TunnelDiscovery implements Reconciler {
  readonly #listLinks: () => readonly Link[];
  readonly #publish: (devices: readonly TunnelDevice[]) => void;
  /** The tunnel links of the last apply. */
  #links: readonly Link[] = [];
  #isStale = true;

  constructor(listLinks: () => readonly Link[], publish: (devices: readonly TunnelDevice[]) => void) {
    this.#listLinks = listLinks;
    this.#publish = publish;
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    return event.kind !== "address-removed" && this.#onPeerChange(event.route.device);
  }

  onNeighborEvent({ device, forwarding }: Neighbor): boolean {
    return forwarding === true && this.#onPeerChange(device);
  }

  queueResync(): void {
    this.#isStale = true;
  }

  apply(context: ApplyContext): void {
    const links = this.#listLinks().filter(isActiveTunnel);
    this.#isStale ||= !isDeepStrictEqual(links, this.#links);
    if (!this.#isStale) return;
    const known = new Set(this.#links.map(({ name }) => name));
    for (const { kind, name } of links)
      if (!known.has(name) && !isOwnTunnel(name))
        context.log("info", "Restricting a tunnel device to its peers", { device: name, kind });
    this.#links = links;
    try {
      this.#publish(readTunnelDevices(links, context.kernel.routes));
      this.#isStale = false;
    } catch (error) {
      context.fail("list the peers of tunnel devices", error);
    }
  }

  #onPeerChange(device: number | undefined): boolean {
    const isTunnel = this.#links.some((link) => link.index === device && !isOwnTunnel(link.name));
    this.#isStale ||= isTunnel;
    return isTunnel;
  }
}
