import { compareStrings } from "@bulrush/base";
import { type DataplaneState, policyIdText } from "@bulrush/calc";
import type { EndpointReport, EndpointStatus, PodNotice, ProtectionProblem, TierReport } from "@bulrush/dataplane";
import type { TierInfo } from "@bulrush/proto";

/** An endpoint's last status message from the dataplane. */
export interface ReportedStatus {
  readonly status: EndpointStatus;
  readonly discoveredInterface?: string;
}

/**
 * Returns a report per local endpoint, sorted by kind and name. `statuses` looks up the dataplane's last status by
 * `workload/ID` or `host/ID`.
 */
export function endpointReports(
  state: DataplaneState,
  statuses: (endpoint: string) => ReportedStatus | undefined,
  problems: readonly (ProtectionProblem | PodNotice)[],
): readonly EndpointReport[] {
  const overrides = new Map<string, EndpointReport["status"]>();
  for (const { kind, subject } of problems)
    if (kind === "UnprotectedPod") overrides.set(subject, "unprotected");
    else if (kind === "BlockedPod" && !overrides.has(subject)) overrides.set(subject, "blocked");
  const reports: EndpointReport[] = [];
  for (const [id, { id: names, endpoint }] of state.workloadEndpoints) {
    const { ipv4_nets, ipv6_nets, name, profile_ids, tiers } = endpoint;
    const reported = statuses(`workload/${id}`);
    reports.push({
      kind: "workload",
      name: names.workload,
      interfaceName: reported?.discoveredInterface ?? name,
      addresses: [...ipv4_nets, ...ipv6_nets],
      ...statusOf(overrides.get(names.workload) ?? reported?.status),
      tiers: tiers.map((tier) => tierReport(tier, "normal")),
      profiles: profile_ids,
    });
  }
  for (const [id, endpoint] of state.hostEndpoints) {
    const { expected_ipv4_addrs, expected_ipv6_addrs, name, profile_ids } = endpoint;
    const reported = statuses(`host/${id}`);
    reports.push({
      kind: "host",
      name: id,
      interfaceName: reported?.discoveredInterface ?? name,
      addresses: [...expected_ipv4_addrs, ...expected_ipv6_addrs],
      ...statusOf(reported?.status),
      tiers: [
        ...endpoint.untracked_tiers.map((tier) => tierReport(tier, "untracked")),
        ...endpoint.pre_dnat_tiers.map((tier) => tierReport(tier, "pre-dnat")),
        ...endpoint.tiers.map((tier) => tierReport(tier, "normal")),
        ...endpoint.forward_tiers.map((tier) => tierReport(tier, "forward")),
      ],
      profiles: profile_ids,
    });
  }
  return reports.sort((a, b) => compareStrings(a.kind, b.kind) || compareStrings(a.name, b.name));
}

function statusOf(status: EndpointReport["status"]): Pick<EndpointReport, "status"> {
  return status === undefined ? {} : { status };
}

function tierReport(tier: TierInfo, stage: TierReport["stage"]): TierReport {
  const { default_action, egress_policies, ingress_policies, name } = tier;
  return {
    name,
    stage,
    ingress: ingress_policies.map(policyIdText),
    egress: egress_policies.map(policyIdText),
    end: default_action === "Pass" ? "Pass" : "Deny",
  };
}
