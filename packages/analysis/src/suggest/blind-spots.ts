/** Tells the reader of a draft what the record could not show. */
import { formatList } from "@bulrush/base";
import { peerName, type RecordedFlow } from "@bulrush/proto/flows";
import type { DraftPolicy } from "./policy-yaml.ts";
import { isLookup, remoteEnd, type Rule } from "./rules.ts";
import type { Surroundings } from "./surroundings.ts";
import type { Term, Workload } from "./workloads.ts";

/** The pods to which one drafted policy applies. */
export interface Subject {
  readonly workload: Workload;
  readonly selector: readonly Term[];
  /** That workload, and the others that the selector cannot exclude. */
  readonly members: readonly Workload[];
  /** Their flows that need a rule. */
  readonly flows: readonly RecordedFlow[];
  /** The rule for their lookups, if the record cannot show them. */
  readonly dns?: Rule | undefined;
}

export function flowText({ source, destination, domain, protocol, port }: RecordedFlow): string {
  return `${peerName(source)} -> ${domain ?? peerName(destination)} ${protocol.toUpperCase()}${port ? ` ${port}` : ""}`;
}

/** Returns the message "TITLE: a, b", or none if there are no names. */
export function listed(title: string, names: Iterable<string>): string[] {
  const sorted = [...new Set(names)].sort();
  return sorted.length === 0 ? [] : [`${title}: ${formatList(sorted, 10)}`];
}

export function blindSpots(
  { namespace, fromMs }: { readonly namespace: string; readonly fromMs: number },
  subjects: readonly Subject[],
  policies: readonly DraftPolicy[],
  around: Surroundings,
): string[] {
  const { workloads } = around;
  const where = (title: string, test: (subject: Subject) => boolean): string[] => {
    const names = subjects.filter(test).map(({ members }) => members.map(({ name }) => name).join(" and "));
    return listed(title, names);
  };
  const covered = new Set(subjects.flatMap(({ members }) => members));
  const idle = workloads
    .in(namespace)
    .filter((each) => !covered.has(each) && !workloads.isGone(each))
    .map(({ kind, name }) => `${kind} ${name}${kind === "CronJob" ? " (it may not have run)" : ""}`);
  const peers = subjects.flatMap(({ flows }) => flows.flatMap((flow) => workloads.of(remoteEnd(flow)) ?? []));
  const idOf = (each: Workload): string => `${each.namespace}/${each.name}`;
  const gone = [...peers, ...workloads.in(namespace)].filter((each) => workloads.isGone(each)).map(idOf);
  const ofRules = policies.flatMap(({ name, directions }) =>
    directions.flatMap(({ rules }) => rules.flatMap(({ warnings }) => warnings.map((text) => ({ name, text })))),
  );
  const lacksDns = ({ flows, dns }: Subject): boolean => {
    const egress = flows.filter(({ direction }) => direction === "egress");
    return egress.length > 0 && !egress.some(isLookup) && dns === undefined;
  };
  return [
    ...listed("No policy for workloads without answered traffic, and no rule lets them reach the others", idle),
    ...listed(
      "No policy for workloads that no longer exist. Unless they will run again, delete the rules that allow them",
      gone,
    ),
    ...where(
      "Connections at startup, such as a migration, are missing for pods older than the record. Restart them and draft again",
      ({ workload: { startedMs = Infinity } }) => startedMs < fromMs,
    ),
    ...listed(
      "Selectors were guessed from the pods' labels. Delete the labels that change with a run or a failover",
      [...peers, ...covered].filter(({ isGuessed }) => isGuessed).map(idOf),
    ),
    ...where(
      "Workloads share a policy, because no lasting label tells them apart",
      ({ members }) => members.length > 1,
    ),
    ...where(
      "A policy also selects future pods, because its workload has no lasting label. Add one to",
      ({ workload }) => workload.identity.length === 0,
    ),
    ...where(
      "Selectors have extra terms, because they would also select other workloads",
      ({ workload: { identity }, selector }) => identity.length > 0 && selector.length > identity.length,
    ),
    ...where(
      "DNS is denied where no lookup was recorded. If they resolve names only at startup, they will fail at their next restart unless you add a rule",
      lacksDns,
    ),
    ...listed(
      "A domain name rule opens an address at its next lookup. Restart the clients that cache addresses",
      policies.filter(hasDomains).map(({ name }) => name),
    ),
    ...serviceWarnings(subjects, around),
    ...Array.from(
      Map.groupBy(ofRules, ({ text }) => text),
      ([text, group]) => `In ${formatList([...new Set(group.map(({ name }) => name))])}: ${text}`,
    ),
  ];
}

function hasDomains({ directions }: DraftPolicy): boolean {
  return directions.some(({ rules }) => rules.some(({ peers }) => "domain" in peers));
}

function serviceWarnings(subjects: readonly Subject[], { services }: Surroundings): string[] {
  const exposed: string[] = [];
  const uneven: string[] = [];
  const clientsOf = ({ flows }: Subject): string[] =>
    flows.flatMap(({ direction, source }) => (direction === "ingress" && source.namespace ? peerName(source) : []));
  for (const [name, { backends, isExposed }] of services) {
    const drafted = subjects.filter(({ members }) => members.some((member) => backends.includes(member)));
    if (isExposed && drafted.length > 0) exposed.push(name);
    const clients = new Set(drafted.flatMap(clientsOf));
    for (const subject of drafted)
      for (const client of clients.difference(new Set(clientsOf(subject))))
        uneven.push(`${client} -> ${subject.workload.name} (Service ${name})`);
  }
  return [
    ...listed("New external clients of these Services are denied, unless an ipBlock covers them", exposed),
    ...listed(
      "Some backends of a Service deny a client that has so far reached only the others. Add rules for",
      uneven,
    ),
  ];
}
