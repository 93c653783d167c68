import { networkInterfaces } from "node:os";
import { formatList } from "@bulrush/base";
import type { Rejection } from "@bulrush/calc";
import type { FailsafePort, FelixConfig } from "@bulrush/config";
import { formatProblem } from "@bulrush/convert";
import type { HostReport, ProtectionProblem, StandaloneReport } from "@bulrush/dataplane";
import { canonicalAddress } from "@bulrush/ip";
import { objectName } from "@bulrush/model";
import type { DirectoryTracker } from "../source/directory-tracker.ts";
import type { SourceReport } from "../source/source.ts";

/** Invalid manifest files that are reported as problems. The rest are left out. */
const MAX_MANIFEST_PROBLEMS = 20;
/** Other nodes named in the hint for a host that has no HostEndpoint. The rest are left out. */
const MAX_NAMED_NODES = 3;

/**
 * Adds what only the directory shows to the dataplane's problems: the manifests that are not enforced as written, and
 * the likely reason why no HostEndpoint names the host.
 */
export function withDirectoryProblems(
  problems: readonly ProtectionProblem[],
  directory: DirectoryTracker | undefined,
): readonly ProtectionProblem[] {
  if (directory === undefined) return problems;
  const errors = directory.problems().filter(({ severity, enforceable }) => severity === "error" && !enforceable);
  const invalid = [...Map.groupBy(errors, ({ source }) => source?.file ?? directory.path)]
    .slice(0, MAX_MANIFEST_PROBLEMS)
    .map(([subject, ofFile]): ProtectionProblem => {
      const remedy =
        subject === directory.path
          ? "Restore the manifests. To stop enforcing policy instead, stop the agent and run bulrush-agent cleanup"
          : `Correct the file. Run bulrushctl validate -f ${directory.path} to see all errors`;
      return { kind: "InvalidManifest", subject, message: ofFile.slice(0, 1).map(formatProblem).join(), remedy };
    });
  const withCause = (problem: ProtectionProblem): ProtectionProblem => {
    const nodes = directory.hostEndpointNodes().filter((node) => node !== problem.subject);
    const because = (cause: string, remedy = problem.remedy) => ({
      ...problem,
      message: `${problem.message}. ${cause}`,
      remedy,
    });
    if (invalid.length > 0) return because(`Its HostEndpoint may be in ${invalid[0]?.subject}, which has an error`);
    if (nodes.length === 0) return because(`${directory.path} has no HostEndpoint`);
    // A name that differs only in its domain or case is the likely mistake.
    const shortName = (name: string): string | undefined => name.toLowerCase().split(".")[0];
    const similar = nodes.filter((node) => shortName(node) === shortName(problem.subject));
    const named = (similar.length > 0 ? similar : nodes).slice(0, MAX_NAMED_NODES);
    return because(
      `${directory.path} has HostEndpoints for ${formatList(named)}`,
      `Set spec.node to ${problem.subject}, or set the agent's FelixHostname to the name in spec.node`,
    );
  };
  return [
    ...invalid,
    ...problems.map((problem) => (problem.kind === "UnprotectedHost" ? withCause(problem) : problem)),
  ];
}

/** Returns the addresses of each interface that is up, except loopback and link-local addresses. */
export function externalAddresses(): ReadonlyMap<string, readonly string[]> {
  const byInterface = new Map<string, string[]>();
  for (const [label, entries = []] of Object.entries(networkInterfaces())) {
    // An IPv4 address can have a label such as "eth0:1".
    const [name = label] = label.split(":");
    for (const { address, internal, scopeid } of entries)
      if (!internal && !scopeid)
        byInterface.set(name, [...(byInterface.get(name) ?? []), canonicalAddress(address) ?? address]);
  }
  return byInterface;
}

interface StandaloneFacts {
  readonly source: SourceReport;
  readonly settings: FelixConfig;
  /** Undefined until the dataplane has started. */
  readonly host: HostReport | undefined;
  /** Why the agent's desired state may differ from its source, if it may. */
  readonly syncProblem: string | undefined;
  readonly rejected: readonly Rejection[];
}

export function standaloneReport({
  source: { detail, directory },
  settings,
  host,
  syncProblem,
  rejected,
}: StandaloneFacts): StandaloneReport {
  const report: HostReport = host ?? {
    phase: "starting",
    reason: "the dataplane has not started",
    problems: withDirectoryProblems([], directory),
    endpoints: [],
  };
  const pending = directory?.isApplied === false ? "applying a change" : undefined;
  const unapplied = syncProblem ?? (report.phase === "in-sync" ? pending : report.reason);
  const isCovered = ([name, own]: readonly [string, readonly string[]]): boolean =>
    report.endpoints.some(({ interfaceName, addresses }) =>
      interfaceName === "" ? addresses.some((address) => own.includes(address)) : [name, "*"].includes(interfaceName),
    );
  const portsText = (ports: readonly FailsafePort[]): string[] =>
    ports.map(({ protocol, net, port }) =>
      [protocol.toLowerCase(), ...(net === undefined ? [] : [net]), port].join(":"),
    );
  return {
    ...report,
    hostname: settings.FelixHostname,
    ...(directory === undefined ? { source: detail } : { directory: directory.path }),
    ...(unapplied !== undefined && { unapplied }),
    failsafePorts: {
      inbound: portsText(settings.FailsafeInboundHostPorts),
      outbound: portsText(settings.FailsafeOutboundHostPorts),
    },
    otherInterfaces: host ? [...externalAddresses()].flatMap((entry) => (isCovered(entry) ? [] : entry[0])) : [],
    rejected: rejected.map((rejection) => ({ policy: objectName(rejection), reason: rejection.reason })),
    unconfirmed: directory?.unconfirmed() ?? [],
  };
}
