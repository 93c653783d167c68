/** Tells the reader of a draft what the record could not show. */
import { formatList } from "@bulrush/base";
import { peerName, type RecordedFlow } from "@bulrush/proto/flows";
import type { DraftPolicy } from "./policy-yaml.ts";
import { remoteEnd, REVIEWS } from "./rules.ts";
import type { Surroundings } from "./surroundings.ts";
import type { Term, DraftWorkload } from "./workloads.ts";

/** The pods to which one drafted policy applies. */
export interface Subject {
  readonly workload: DraftWorkload;
  readonly selector: readonly Term[];
  /** That workload, and the others that the selector cannot exclude. */
  readonly members: readonly DraftWorkload[];
  /** Their flows that need a rule. */
  readonly flows: readonly RecordedFlow[];
}

/** A label value that may change with the next release. It is only a reason to warn. */
const RELEASE = /^(?:canary|stable|blue|green|v\d+|.*\d\.\d+\.\d+)$/;

export function blindFlowText({ source, destination, domain, protocol, port }: RecordedFlow): string {
  return `${peerName(source)} -> ${domain ?? peerName(destination)} ${protocol.toUpperCase()}${port ? ` ${port}` : ""}`;
}

/** Returns the message "TITLE: a, b", or none if there are no names. */
export function listed(title: string, names: Iterable<string>, max = 8): string[] {
  const sorted = [...new Set(names)].sort();
  return sorted.length === 0 ? [] : [`${title}: ${formatList(sorted, max)}`];
}

/** Returns warnings that each have an action, the most important first. */
export function blindSpots(
  { namespace, fromMs }: { readonly namespace: string; readonly fromMs: number },
  subjects: readonly Subject[],
  policies: readonly DraftPolicy[],
  { workloads }: Surroundings,
): string[] {
  const covered = new Set(subjects.flatMap(({ members }) => members));
  const idle = workloads.in(namespace).filter((each) => !covered.has(each) && !workloads.isGone(each));
  const peers = subjects.flatMap(({ flows }) => flows.flatMap((flow) => workloads.of(remoteEnd(flow)) ?? []));
  const where = (title: string, test: (workload: DraftWorkload) => boolean): string[] =>
    listed(
      title,
      [...peers, ...covered].filter(test).map((each) => `${each.namespace}/${each.name}`),
    );
  const reviews = Object.entries(REVIEWS).map(([key, text]) => {
    const names = policies.filter(({ rules }) => rules.some((rule) => rule.reviews.some((each) => each === key)));
    return names.length === 0 ? [] : [`In ${formatList(names.map(({ name }) => name))}, ${text}`];
  });
  // The first reviews are of rules that will deny legitimate traffic.
  const urgent = reviews.splice(0, 4);
  return [
    ...urgent.flat(),
    ...listed(
      "Workloads without traffic get no policy, and the others will deny them. Run them and draft again",
      idle.map(({ kind, name }) => `${kind} ${name}`),
    ),
    ...where(
      "Connections at startup are missing for pods older than the record. Restart them and draft again",
      (each) => covered.has(each) && (each.startedMs ?? Infinity) < fromMs,
    ),
    ...where(
      "Selectors may match other pods, or miss the next ones. Add the label app.kubernetes.io/name to",
      ({ identity, isGuessed }) => identity.length === 0 || isGuessed === true,
    ),
    ...where(
      "A selector has a value that looks like a version, and would miss the next. If so, delete that label for",
      ({ identity }) => identity.some(({ values }) => values?.some((value) => RELEASE.test(value))),
    ),
    ...reviews.flat(),
    ...where(
      "Rules allow workloads that no longer exist. Delete the rules, unless these will run again",
      (each) => workloads.isGone(each) && !covered.has(each),
    ),
  ];
}
