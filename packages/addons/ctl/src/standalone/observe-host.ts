/** `status` and `wait` for a standalone host. Everything that they say comes from one report of its agent. */
import { isDeepStrictEqual } from "node:util";
import { formatList, messageOf, printable, pushAll, sleep, systemClock } from "@bulrush/base";
import type { KeyDigest, StandaloneReport } from "@bulrush/dataplane";
import { errorProblem, severityOfNotice, unconfirmedChanges } from "@bulrush/fleet";
import type { ComparedKV, FleetProblem } from "@bulrush/proto/admin";
import { queryAgent } from "../agent/agent-client.ts";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { formatSummary } from "../output/table.ts";
import { withProgress } from "../cli/progress.ts";
import { withoutStoreFields } from "../store/exportable.ts";

const POLL_MS = 250;
/** Differing keys named in a `ManifestsDiffer` problem. The rest are only counted. */
const MAX_NAMED_KEYS = 3;

export interface HostView {
  /** True if no problem is an error. */
  readonly healthy: boolean;
  /** Null if the agent does not respond. */
  readonly host: StandaloneReport | null;
  readonly problems: readonly FleetProblem[];
}

/** The state that the agent must have read. */
export interface ExpectedKeys {
  readonly kvs: readonly ComparedKV[];
  /** Whether `kvs` are the contents of the directory, so that any other key is one that the agent has yet to delete. */
  readonly isComplete: boolean;
}

/** Observes the host until it is healthy or `timeoutMs` has passed, at least once, and returns the last observation. */
export function awaitHealthyHost(
  args: Arguments,
  io: CommandIo,
  timeoutMs: number,
  expected?: ExpectedKeys,
): Promise<HostView> {
  const clock = systemClock({ keepAlive: true });
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let last: HostView | undefined;
  const poll = async (): Promise<HostView> => {
    for (;;) {
      last = await observeHost(args, expected);
      if (last.healthy || clock.monotonicMs() >= deadlineMs) return last;
      await sleep(clock, POLL_MS);
    }
  };
  return withProgress(io.err, clock, () => printable(`Waiting: ${last?.problems[0]?.message ?? "the agent"}`), poll());
}

async function observeHost(args: Arguments, expected: ExpectedKeys | undefined): Promise<HostView> {
  const unreachable = (message: string, remedy: string): HostView => {
    return { healthy: false, host: null, problems: [errorProblem("AgentUnreachable", "agent", message, remedy)] };
  };
  let report: StandaloneReport | null;
  try {
    report = await queryAgent<StandaloneReport | null>(args, `/api/v1/standalone${expected ? "?keys" : ""}`);
  } catch (error) {
    return unreachable(
      messageOf(error).replace(/\. Set --node .*/, ""),
      "As root, run systemctl status bulrush-agent. A stopped agent leaves its rules in the kernel, but applies no changes",
    );
  }
  if (report === null)
    return unreachable(
      "The agent is that of a Kubernetes node",
      "Run this command with a kubeconfig, and without --socket",
    );
  if (expected !== undefined && report.directory === undefined) throw noDirectoryError();
  const { keys = {}, ...host } = report;
  const problems = assessHost(host, expected ? differingKeys(keys, expected) : [], Date.now());
  return { healthy: problems.every(({ severity }) => severity !== "error"), host, problems };
}

/** Only an agent that reads a directory can compare its state with manifests. */
export function noDirectoryError(): Error {
  return inputError(
    "This host's agent gets its policy from Typha or etcd. Run the command on the host of a Typha replica, or set --admin. To wait until this host is healthy, run bulrushctl status --wait",
  );
}

/** Returns the paths of the keys that the agent has not read as expected. */
export function differingKeys(keys: Readonly<Record<string, KeyDigest>>, { kvs, isComplete }: ExpectedKeys): string[] {
  const matches = (kv: ComparedKV, digest: KeyDigest | undefined): boolean => {
    if (digest === undefined) return "hash" in kv && kv.hash === null;
    // The directory has the deadline of a pending change. If it has none, the agent has yet to read the confirmation.
    if ("hashes" in digest)
      return "hash" in kv ? digest.hashes.slice(0, isComplete ? 1 : undefined).includes(kv.hash ?? "") : true;
    // The agent's copy has been through JSON, which drops undefined fields.
    return (
      "includes" in kv &&
      isDeepStrictEqual(withoutStoreFields(digest.resource), JSON.parse(JSON.stringify(kv.includes)))
    );
  };
  const paths = new Set(kvs.map(({ path }) => path));
  return [
    ...new Set(kvs.filter((kv) => !matches(kv, keys[kv.path])).map(({ path }) => path)),
    ...(isComplete ? Object.keys(keys).filter((path) => !paths.has(path)) : []),
  ];
}

/**
 * @problem AgentNotInSync The kernel of a standalone host may lack changes. Remedy: If this lasts, run `journalctl -u
 * bulrush-agent`.
 * @problem ManifestsDiffer A standalone host's directory differs from the given manifests. Remedy: Copy them there, or
 * run `bulrushctl apply`.
 */
function assessHost(host: StandaloneReport, differing: readonly string[], nowMs: number): FleetProblem[] {
  const { directory, hostname } = host;
  const problems = host.problems.map((problem): FleetProblem => ({ severity: "error", ...problem }));
  const add = (...problem: Parameters<typeof errorProblem>) => problems.push(errorProblem(...problem));
  if (host.unapplied !== undefined)
    add(
      "AgentNotInSync",
      hostname,
      `The kernel of ${hostname} may lack changes: ${host.unapplied}`,
      "If this lasts, see the agent's log: journalctl -u bulrush-agent",
    );
  if (directory !== undefined && differing.length > 0) {
    const message = `What the agent has read from ${directory} differs in ${formatList(differing, MAX_NAMED_KEYS)}`;
    add("ManifestsDiffer", directory, message, "Copy the manifests to that directory, or run bulrushctl apply");
  }
  for (const { policy, reason } of host.rejected)
    add("PolicyFailedClosed", policy, `${policy} failed closed: ${reason}`, "Correct the policy");
  pushAll(problems, unconfirmedChanges(host.unconfirmed, nowMs));
  for (const notice of host.notices ?? []) problems.push({ severity: severityOfNotice(notice), ...notice });
  return problems;
}

/** Prints the source of policy, the protected and other interfaces, and the failsafe ports. */
export async function printHost(host: StandaloneReport, manager: string | undefined, out: Output): Promise<void> {
  const list = (items: readonly string[]): string => items.join(", ") || "none";
  const endpoints = host.endpoints.map(({ name, interfaceName, addresses, status = "not reported yet" }) => {
    const state = status === "error" ? "not enforced" : status;
    return `${name} on ${interfaceName || addresses.join(" and ")} (${state})`;
  });
  const rows = {
    ...(host.directory === undefined ? { Source: host.source ?? "unknown" } : { Directory: host.directory }),
    ...(host.phase !== "starting" && { Endpoints: list(endpoints) }),
    ...(host.otherInterfaces.length > 0 && { "No policy on": list(host.otherInterfaces) }),
    "Failsafe in": list(host.failsafePorts.inbound),
    "Failsafe out": list(host.failsafePorts.outbound),
    ...(manager !== undefined && { Manager: manager }),
  };
  await out.write(`\n${formatSummary(rows, out)}`);
}
