import { isDeepStrictEqual } from "node:util";
import { compareStrings, pluralize, pushAll, setOrDelete } from "@bulrush/base";
import { parseCidr } from "@bulrush/ip";
import type { HostMetadataUpdate, RouteUpdate, ToDataplane } from "@bulrush/proto";
import type { ControlAddress } from "../../api/control-address.ts";
import type { PodNotice } from "../../api/protection.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { workloadKey } from "../../core/workload-endpoints.ts";
import { describeProtected, ProtectedAddresses } from "./protected-addresses.ts";
import { Restriction } from "./restrict-message.ts";

/** Objects that get a notice about protected IPs, in order of name. The rest are left out. */
const MAX_NOTICES = 20;

/**
 * Keeps an update from cutting the path on which its correction would arrive. Every message passes through this filter
 * before any reconciler sees it, and loses the protected addresses that it would route, own, translate or drop.
 *
 *     agent ──control addresses──┐
 *     HostMetadataUpdate ────────┴─> ProtectedAddresses ─┐
 *     other messages ────────────────────────────────────┴─> Restriction ─> reconcilers, notices
 *
 * When the protected addresses change, the next apply first delivers the messages whose outcome differs.
 *
 * Invariants: `#inputs` holds the current messages that have addresses, by {@link keyOf}. `#restricted` holds those
 * with a refusal. `#parts` holds the routes in `#restricted`, by their own destination and then by the input's key.
 */
export class ControlPathFilter implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #readUses: () => readonly ControlAddress[];
  readonly #deliver: (message: ToDataplane) => void;
  readonly #nodes = new Map<string, HostMetadataUpdate>();
  readonly #inputs = new Map<string, ToDataplane>();
  readonly #restricted = new Map<string, Pick<Restriction, "refusals"> & { outputs: readonly ToDataplane[] }>();
  readonly #parts = new Map<string, Map<string, RouteUpdate>>();
  #addresses = new ProtectedAddresses();
  /** The control addresses in `#addresses`, or `undefined` if a node's address has changed since. */
  #uses: readonly ControlAddress[] | undefined;
  #notices: readonly PodNotice[] | undefined;

  constructor(
    config: DataplaneConfig,
    readUses: () => readonly ControlAddress[],
    deliver: (message: ToDataplane) => void,
  ) {
    this.#config = config;
    this.#readUses = readUses;
    this.#deliver = deliver;
  }

  /** Delivers a message, or what may be applied of it. */
  filter(message: ToDataplane): void {
    if (message.msg === "HostMetadataUpdate") this.#setNode(message.hostname, message);
    else if (message.msg === "HostMetadataRemove") this.#setNode(message.hostname, undefined);
    const key = keyOf(message);
    if (key === undefined) return this.#deliver(message);
    if (message.msg.endsWith("Remove")) this.#inputs.delete(key);
    else this.#inputs.set(key, message);
    this.#evaluate(key, message, true);
  }

  apply(context: ApplyContext): void {
    const uses = this.#readUses();
    if (uses !== this.#uses) {
      this.#uses = uses;
      this.#addresses = new ProtectedAddresses(this.#nodes.values(), uses);
      this.#notices = undefined;
      for (const [key, message] of this.#inputs) this.#evaluate(key, message, false);
    }
    this.#notices ??= this.#listNotices();
    pushAll(context.notices, this.#notices);
  }

  #setNode(name: string, node: HostMetadataUpdate | undefined): void {
    const before = this.#nodes.get(name);
    if (before?.ipv4_addr !== node?.ipv4_addr || before?.ipv6_addr !== node?.ipv6_addr) this.#uses = undefined;
    setOrDelete(this.#nodes, name, node);
  }

  #evaluate(key: string, message: ToDataplane, isNew: boolean): void {
    const restriction = new Restriction(this.#addresses, this.#config);
    const outputs = message.msg === "RouteUpdate" ? restriction.routes(message) : [restriction.message(message)];
    const { refusals } = restriction;
    const before = this.#restricted.get(key)?.outputs;
    const after = refusals.size > 0 ? outputs : undefined;
    if (after === undefined) this.#restricted.delete(key);
    else this.#restricted.set(key, { outputs, refusals });
    if (before !== after) this.#notices = undefined;
    if (!isNew && isDeepStrictEqual(before, after)) return;
    if (message.msg !== "RouteUpdate" && message.msg !== "RouteRemove") return this.#deliver(after?.[0] ?? message);
    if (before === after && !this.#parts.has(message.dst)) return this.#deliver(message);

    const changed = new Set([message.dst]);
    for (const { dst } of (before ?? []) as readonly RouteUpdate[]) {
      this.#parts.get(dst)?.delete(key);
      if (this.#parts.get(dst)?.size === 0) this.#parts.delete(dst);
      changed.add(dst);
    }
    for (const part of (after ?? []) as readonly RouteUpdate[]) {
      this.#parts.set(part.dst, (this.#parts.get(part.dst) ?? new Map<string, RouteUpdate>()).set(key, part));
      changed.add(part.dst);
    }
    for (const dst of changed) this.#deliver(this.#routeTo(dst) ?? { msg: "RouteRemove", dst });
  }

  /** Chooses among a destination's own route and the parts of wider ones, as longest-prefix matching would have. */
  #routeTo(dst: string): RouteUpdate | undefined {
    const own = this.#restricted.has(dst) ? undefined : (this.#inputs.get(dst) as RouteUpdate | undefined);
    const lengthOf = (cidr: string): number => parseCidr(cidr)?.prefixLength ?? 0;
    const part = [...(this.#parts.get(dst) ?? [])].sort(([a], [b]) => lengthOf(b) - lengthOf(a))[0]?.[1];
    if (own === undefined || part === undefined) return own ?? part;
    // A tunnel address has no route of its own in some modes, and relies on that of its node's block.
    if (own.dst_node_name !== part.dst_node_name) return own;
    return { ...own, types: [...new Set([...own.types, ...part.types])] };
  }

  #listNotices(): PodNotice[] {
    const refusals = new Map([...this.#restricted.values()].flatMap((each) => [...each.refusals]));
    return [...refusals]
      .sort(([a], [b]) => compareStrings(a, b))
      .slice(0, MAX_NOTICES)
      .map(([object, entries]) => {
        const others = entries.length > 1 ? ` and ${pluralize(entries.length - 1, "more protected IP")}` : "";
        return {
          kind: "AddressRefused",
          subject: object,
          message: `${object} is not applied to ${entries.slice(0, 1).map(describeProtected).join()}${others}`,
          remedy: "Correct or delete the object that claims the address",
        };
      });
  }
}

/** Identifies the object of a message that {@link Restriction} may change. The key of a route is its destination. */
function keyOf(message: ToDataplane): string | undefined {
  switch (message.msg) {
    case "RouteUpdate":
    case "RouteRemove":
      return message.dst;
    case "VXLANTunnelEndpointUpdate":
    case "VXLANTunnelEndpointRemove":
      return `vxlan ${message.node}`;
    case "WireguardEndpointUpdate":
    case "WireguardEndpointRemove":
      return `wireguard ${message.hostname}`;
    case "WireguardEndpointV6Update":
    case "WireguardEndpointV6Remove":
      return `wireguard-v6 ${message.hostname}`;
    case "IPAMPoolUpdate":
    case "IPAMPoolRemove":
      return `pool ${message.id}`;
    case "WorkloadEndpointUpdate":
    case "WorkloadEndpointRemove":
      return `workload ${workloadKey(message.id)}`;
    case "GlobalBGPConfigUpdate":
      return "bgp";
    default:
      return undefined;
  }
}
