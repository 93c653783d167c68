import { must, printable } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { CLOSED_REASONS, isOpenFor, type Resolution } from "@bulrush/dataplane";
import { canonicalAddress, familyOf, formatAddress, parseAddress } from "@bulrush/ip";
import { canonicalDomain } from "@bulrush/model";
import { type Flow, type FlowText, type FlowVerdict, resolveFlow } from "@bulrush/verdict";

/** Maximum number of a name's addresses that are evaluated and listed. */
const MAX_ADDRESSES = 10;

type Explain = (flow: Flow, isResolved?: (patterns: readonly string[]) => boolean) => FlowVerdict;

/**
 * Evaluates a flow with the addresses that its source pod has resolved, and lists them in notes. A domain name stands
 * for its addresses, and is allowed if one of them is, because clients try each. `canLearn` is false while
 * lookups open nothing. Throws like `explainFlow`.
 */
export function explainResolved(
  state: DataplaneState,
  flow: Flow,
  { resolutions, canLearn }: { readonly resolutions: readonly Resolution[]; readonly canLearn: boolean },
  explain: Explain,
): FlowVerdict {
  const { packet, source } = resolveFlow(state, flow);
  const { domain } = packet;
  const destination = packet.destination && formatAddress(packet.destination);
  const own = resolutions.filter(({ pod }) => pod === source.workload?.id.workload);
  const ipVersion = flow.ipVersion ?? source.address?.family;
  const found = own
    .filter(({ address, names }) => address === destination || (domain !== undefined && names.includes(domain)))
    .filter(({ address }) => ipVersion === undefined || familyOf(address) === ipVersion);
  // A connection to a name starts with a lookup, which renews its addresses unless it has returned newer ones.
  const current = found.filter(({ closed, expiresInMs }) => closed === undefined || expiresInMs > 0);
  const isRenewed = domain !== undefined && current.length === 0 && canLearn;
  const listed = (current.length > 0 ? current : found)
    .sort((a, b) => Number(a.closed !== undefined) - Number(b.closed !== undefined))
    .slice(0, MAX_ADDRESSES);
  if (listed.length === 0) return explain(flow, canLearn && domain !== undefined ? undefined : () => false);
  // A new lookup renews neither the other names of an address nor the aliases that led to this name.
  const renewed = isRenewed
    ? listed.map((each) => ({ ...each, names: each.names.slice(each.names.indexOf(domain)) }))
    : [];
  const verdicts = [...new Set(listed.map(({ address }) => address))].map((address) =>
    explain(
      flowTo(state, flow, address),
      (patterns) =>
        own.some((each) => each.address === address && isOpenFor(patterns, each)) ||
        renewed.some((each) => each.address === address && isOpenFor(patterns, each, true)),
    ),
  );
  const verdict = verdicts.find((each) => each.verdict === "allow") ?? must(verdicts[0], "a verdict");
  const notes = listed.map(resolutionText);
  if (isRenewed) notes.push(`the verdict assumes that a new lookup of ${domain} has the same result`);
  if (listed.some(({ address }) => state.domainTargets.get(address)?.kind === "service"))
    notes.push("for the address of a Service, only egress to one backend is evaluated; --live also evaluates ingress");
  return { ...verdict, notes: [...notes, ...(verdict.notes ?? [])] };
}

/** Returns whether a rule's domain names match a name or address that a pod, given by name or address, has resolved. */
export function isAllowedByName({ from, to }: FlowText, resolutions: readonly Resolution[]): boolean {
  const target = canonicalAddress(String(to)) ?? canonicalDomain(String(to));
  return resolutions.some(
    ({ address, closed, names, pod, podAddress }) =>
      (from === pod || from === podAddress) && closed !== "name-not-allowed" && [address, ...names].includes(target),
  );
}

/** Directs a flow to a resolved address. For a Service, policy sees a backend, whose port the agent does not know. */
function flowTo(state: DataplaneState, flow: Flow, address: string): Flow {
  const target = state.domainTargets.get(address);
  const backend = parseAddress((target?.kind === "service" && target.backends[0]) || "");
  if (backend === undefined) return { ...flow, destination: { address } };
  const destination = { assumed: { address: backend, workload: undefined, host: undefined } };
  return { ...flow, destination, original: { address, port: flow.port } };
}

function resolutionText({ address, closed, expiresInMs, names, pod }: Resolution): string {
  const status = closed ? `closed because ${CLOSED_REASONS[closed]}` : `open for ${Math.ceil(expiresInMs / 1000)}s`;
  return printable(`${pod} resolved ${names.join(" -> ")} to ${address}, which is ${status}`);
}
