import { isStaged, policyIdText } from "@bulrush/calc/id-text";
import type { DataplaneRule, DataplaneWorkloadEndpoint, ToDataplane } from "@bulrush/proto";
import type { ObservedFlow } from "../../api/flow-record.ts";
import { CLOSED_REASONS, isOpenFor, type Resolution } from "../../api/resolution.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";

const OTHER_CAUSE = "the name is allowed, but by a later rule or one whose other conditions do not match";

/** Returns the resolutions of a pod address that lead to an address, directly or through a Service. */
export type ResolutionsOf = (podAddress: string, address: string) => readonly Resolution[];

/** Finds the name for which a pod resolved the destination of a denied flow, and why the name did not allow the flow. */
export class DeniedNames {
  readonly #resolutionsOf: ResolutionsOf;
  /** The egress rules of each enforced policy. A profile has no domain names. */
  readonly #rules = new Map<string, readonly DataplaneRule[]>();

  constructor(resolutionsOf: ResolutionsOf) {
    this.#resolutionsOf = resolutionsOf;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "ActivePolicyUpdate" && !isStaged(message.id))
      this.#rules.set(policyIdText(message.id), message.policy.outbound_rules);
    else if (message.msg === "ActivePolicyRemove") this.#rules.delete(policyIdText(message.id));
  }

  /** Returns `undefined` unless the flow is an egress denial and its source has resolved its destination. */
  describe(
    flow: ObservedFlow,
    { tiers }: DataplaneWorkloadEndpoint,
  ): Pick<ObservedFlow, "domain" | "domainReason"> | undefined {
    if (flow.decision.verdict !== "deny" || flow.direction !== "egress") return undefined;
    const [resolution] = this.#resolutionsOf(flow.source, flow.destination).toSorted(
      (a, b) => Number(a.closed !== undefined) - Number(b.closed !== undefined) || b.expiresInMs - a.expiresInMs,
    );
    if (resolution === undefined) return undefined;
    const { address, closed, names } = resolution;
    const because = (domainReason: string) => ({ domain: names[0] ?? address, domainReason });
    if (closed !== undefined) return because(`the address is closed because ${CLOSED_REASONS[closed]}`);
    // The rules name the Service's port, but the logged packet has the backend's.
    if (address !== flow.destination) return because(OTHER_CAUSE);
    const allowsPort = tiers
      .flatMap((tier) => tier.egress_policies.map(policyIdText))
      .flatMap((id) => this.#rules.get(id) ?? [])
      .some((rule) => rule.dst_domains && isOpenFor(rule.dst_domains, resolution) && matchesPort(rule, flow));
    return because(allowsPort ? OTHER_CAUSE : "the name is allowed, but not on this port");
  }
}

function matchesPort({ dst_ports: ports = [], protocol }: DataplaneRule, flow: ObservedFlow): boolean {
  const { port = -1 } = flow;
  if (protocol !== undefined && String(protocolLiteral(protocol)) !== flow.protocol) return false;
  return ports.length === 0 || ports.some(({ first, last }) => first <= port && port <= last);
}
