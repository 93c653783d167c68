import { must, printable } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { CLOSED_REASONS, isOpenFor, type Resolution } from "@bulrush/dataplane";
import { familyOf, formatAddress } from "@bulrush/ip";
import { type Flow, type FlowVerdict, resolveFlow } from "@bulrush/verdict";

/** Maximum number of a name's addresses that are evaluated and listed. */
const MAX_ADDRESSES = 10;

type Explain = (flow: Flow, isResolved?: (patterns: readonly string[]) => boolean) => FlowVerdict;

/**
 * Evaluates a flow with the addresses that its source pod has resolved, and lists them in notes. A domain name stands
 * for its addresses, and is allowed if one of them is, because clients try each. Throws like `explainFlow`.
 */
export function explainResolved(
  state: DataplaneState,
  flow: Flow,
  resolutions: readonly Resolution[],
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
  const isRenewed = domain !== undefined && found.every(({ closed }) => closed === "expired");
  const listed = found
    .filter(({ closed }) => domain === undefined || isRenewed || closed !== "expired")
    .sort((a, b) => Number(a.closed !== undefined) - Number(b.closed !== undefined))
    .slice(0, MAX_ADDRESSES);
  if (listed.length === 0) return explain(flow);
  const verdicts = [...new Set(listed.map(({ address }) => address))].map((address) =>
    explain(domain === undefined ? flow : { ...flow, destination: { address } }, (patterns) =>
      own.some((each) => each.address === address && isOpenFor(patterns, each, isRenewed)),
    ),
  );
  const verdict = verdicts.find((each) => each.verdict === "allow") ?? must(verdicts[0], "a verdict");
  const renewal = isRenewed ? [`the verdict assumes that a new lookup of ${domain} has the same result`] : [];
  return { ...verdict, notes: [...listed.map(resolutionText), ...renewal, ...(verdict.notes ?? [])] };
}

function resolutionText({ address, closed, expiresInMs, names, pod }: Resolution): string {
  const status = closed ? `closed because ${CLOSED_REASONS[closed]}` : `open for ${Math.ceil(expiresInMs / 1000)}s`;
  return printable(`${pod} resolved ${names.join(" -> ")} to ${address}, which is ${status}`);
}
