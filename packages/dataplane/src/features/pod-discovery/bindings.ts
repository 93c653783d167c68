import type { Attachment } from "../../core/workload-endpoints.ts";

/**
 * How long a new veth stays blocked when its IP address matches only an endpoint that may be out of date. The veth
 * could belong to the same pod with a recreated sandbox, or to a new pod that reuses the address. The delay gives the
 * kubelet time to update the pods' status.
 */
export const REUSE_DELAY_MS = 15_000;

/** A host-side veth that leads to an endpoint's address. */
export interface Veth {
  readonly index: number;
  readonly name: string;
  readonly attachment: Attachment;
}

/**
 * The relation between an endpoint and the node's interfaces.
 *
 *     missing ── interface has the endpoint's name ──> named ─┐
 *        └────── one veth has its address ──> bound ──────────┴─ interface deleted ──> detached
 *                                               ^                                         │ address on a new veth
 *                                               └────────── REUSE_DELAY_MS ── delayed <───┘
 *
 * An endpoint is `missing` again if its addresses change or it stays `detached`. `conflict` replaces any state without
 * an interface for as long as several endpoints or veths claim one address.
 */
export type Binding =
  | { readonly state: "missing" | "named" | "detached" | "conflict" }
  | { readonly state: "bound"; readonly veth: Veth }
  | { readonly state: "delayed"; readonly veth: Veth; readonly untilMs: number };

/** A workload endpoint that pod discovery must match to a host-side veth. */
export interface BindRequest {
  readonly addresses: readonly string[];
  /** Veths that have one of the workload endpoint's addresses and are not yet matched to any endpoint. */
  readonly candidates: readonly Veth[];
  /** True if the endpoint's addresses may have been reassigned to another pod before the datastore was updated. */
  readonly mayBeStale: boolean;
  readonly previous: Binding;
}

/**
 * Assigns veths to endpoints. If several endpoints or veths claim the same IP address, no veth is assigned and the
 * address's traffic stays blocked. Has no side effects.
 *
 * @param taken Addresses of the endpoints that already have an interface.
 * @param nowMs Monotonic time.
 */
export function bindEndpoints<R extends BindRequest>(
  requests: readonly R[],
  taken: ReadonlySet<string>,
  nowMs: number,
): Map<R, Binding> {
  const claimants = Map.groupBy(
    requests.flatMap((request) => request.addresses.map((address) => ({ address, request }))),
    ({ address }) => address,
  );
  const result = new Map<R, Binding>();
  const unresolved = new Set<R>();
  for (const request of requests) {
    const { addresses, candidates, mayBeStale, previous } = request;
    const rivals = addresses.flatMap((ip) => claimants.get(ip) ?? []).filter((claim) => claim.request !== request);
    const isOutranked = addresses.some((ip) => taken.has(ip)) || rivals.some((claim) => !claim.request.mayBeStale);
    if (isOutranked) result.set(request, { state: mayBeStale ? "detached" : "conflict" });
    else if (candidates.length === 0)
      result.set(request, {
        state: previous.state === "missing" || previous.state === "conflict" ? "missing" : "detached",
      });
    else if (mayBeStale && rivals.length > 0) result.set(request, { state: "conflict" });
    else unresolved.add(request);
  }

  // A pod with NET_ADMIN can assign itself another pod's address, so that two veths have that address. Binding the
  // unambiguous endpoints first removes the attacker's veth from the victim's candidates.
  const assigned = new Set<number>();
  const remaining = (request: R): Veth[] => request.candidates.filter(({ index }) => !assigned.has(index));
  for (let before = -1; assigned.size > before; ) {
    before = assigned.size;
    const unambiguous = [...unresolved].filter((request) => remaining(request).length === 1);
    for (const group of Map.groupBy(unambiguous, (request) => remaining(request)[0]?.index).values()) {
      const current = group.filter(({ mayBeStale }) => !mayBeStale);
      const [request, rival] = current.length > 0 ? current : group;
      const [veth] = request === undefined ? [] : remaining(request);
      if (request === undefined || veth === undefined || rival !== undefined) continue;
      result.set(request, bind(request, veth, nowMs));
      assigned.add(veth.index);
      unresolved.delete(request);
    }
  }
  for (const request of unresolved) result.set(request, { state: "conflict" });
  return result;
}

function bind({ mayBeStale, previous }: BindRequest, veth: Veth, nowMs: number): Binding {
  const isWaiting = previous.state === "delayed" && previous.veth.index === veth.index;
  const untilMs = isWaiting ? previous.untilMs : nowMs + REUSE_DELAY_MS;
  return mayBeStale && nowMs < untilMs ? { state: "delayed", veth, untilMs } : { state: "bound", veth };
}
