import { formatList } from "@bulrush/base";
import { coverageText, type FlowRecord, recordWarnings, whyIncomplete } from "@bulrush/proto/flows";
import type { ComponentChildren, JSX } from "preact";
import { useMemo, useRef } from "preact/hooks";
import { NodeLink } from "../components/node-link.tsx";
import { PagedList } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { SearchInput } from "../components/search-input.tsx";
import { formatCount, formatMinute, formatQuantity, formatTime } from "../data/format.ts";
import { changedHash } from "../data/use-route.ts";
import { STATUSES } from "./status.ts";
import { Timeline } from "./timeline.tsx";
import { ALL_NAMESPACES, type Flows, NO_SELECTION, PERIODS } from "./use-flows.ts";

interface Props {
  readonly query: URLSearchParams;
  readonly flows: Flows;
  /** Namespaces to offer besides those of the flows. */
  readonly known?: readonly string[];
  /** More controls. */
  readonly children?: ComponentChildren;
}

function set(changes: Readonly<Record<string, string>>): void {
  location.replace(changedHash(changes));
}

/** Renders the controls for the URL parameters of `useFlows`, and the period and gaps of the result. */
export function FlowFilters({ query, flows, known = [], children }: Props): JSX.Element {
  const { namespace = ALL_NAMESPACES, since = "", verdict = "" } = Object.fromEntries(query);
  // Selecting a namespace must not remove the other choices.
  const seen = useRef(new Set<string>()).current;
  const namespaces = useMemo(() => {
    for (const { source, destination } of flows.value?.flows ?? [])
      seen.add(source.namespace ?? namespace).add(destination.namespace ?? namespace);
    for (const name of known) seen.add(name);
    return [...seen.add(ALL_NAMESPACES).add(namespace)].sort();
  }, [flows.value, namespace, known.length]);
  // The warnings give the age of the record at the end of the period.
  const warnings = flows.value && !flows.selection ? recordWarnings(flows.value) : [];
  const verdicts = Object.entries(STATUSES).filter(([status]) => status !== "unused");
  return (
    <>
      <div class="row bar">
        <select
          aria-label="Namespace"
          value={namespace}
          onChange={({ currentTarget }) => set({ namespace: currentTarget.value, workload: "", selected: "" })}
        >
          {namespaces.map((name) => (
            <option key={name} value={name}>
              {name === ALL_NAMESPACES ? "All namespaces" : name}
            </option>
          ))}
        </select>
        <select
          aria-label="Period"
          value={since}
          onChange={({ currentTarget }) => set({ since: currentTarget.value, ...NO_SELECTION })}
        >
          {PERIODS.map(({ id, text }) => (
            <option key={id} value={id}>
              Last {text}
            </option>
          ))}
        </select>
        <select
          aria-label="Verdict"
          value={verdict}
          onChange={({ currentTarget }) => set({ verdict: currentTarget.value })}
        >
          <option value="">All verdicts</option>
          {verdicts.map(([status, { text }]) => (
            <option key={status} value={status}>
              {text}
            </option>
          ))}
        </select>
        <SearchInput label="Search" placeholder="Name, address, port or policy" />
        <Toggle query={query} name="routine">
          Scrapers, probes and DNS{flows.hidden > 0 && <span class="dim"> ({formatCount(flows.hidden)})</span>}
        </Toggle>
        {children}
      </div>
      {flows.timeline.length > 0 && <Timeline buckets={flows.timeline} selection={flows.selection} />}
      <div class="row bar">
        {flows.selection && (
          <a class="tag filter" href={changedHash(NO_SELECTION)} title="Remove this filter">
            {formatMinute(flows.selection.sinceMs)} to {formatMinute(flows.selection.untilMs)} ×
          </a>
        )}
        {["workload", "policy"]
          .filter((name) => query.has(name))
          .map((name) => (
            <a key={name} class="tag filter" href={changedHash({ [name]: "" })} title="Remove this filter">
              {name}: {query.get(name)} ×
            </a>
          ))}
        {flows.value && <span class="dim small">{periodText(flows.value)}</span>}
        {warnings.map((warning) => (
          <span key={warning} class={flows.value?.lostFromMs === undefined ? "dim small" : "text-warn small"}>
            {warning}.
          </span>
        ))}
      </div>
      <Pending polled={flows} what="the flows" showsLast />
      {flows.value &&
        whyIncomplete({ ...flows.value, gaps: [] }).map((reason) => (
          <p key={reason} class="notice warn small">
            Incomplete: {reason}
          </p>
        ))}
      <Gaps gaps={flows.value?.gaps ?? []} />
    </>
  );
}

/** States the period that the manager counted, which is the requested one rounded out to buckets. */
function periodText({ nodes, fromMs, toMs, completeMs = toMs, coverage }: FlowRecord): string {
  if (nodes === 0) return "No node has reported flows in this period.";
  const period = `from ${formatTime(fromMs)} to ${formatTime(toMs)}`;
  const observed = `Observed by ${formatQuantity(nodes, "node")} ${period}, ${coverageText(coverage)}.`;
  return completeMs < toMs ? `${observed} Counts are complete to ${formatTime(completeMs)}.` : observed;
}

/** Renders a checkbox for the URL parameter `name`. */
export function Toggle({ query, name, children }: Omit<Props, "flows"> & { readonly name: string }): JSX.Element {
  return (
    <label>
      <input
        type="checkbox"
        name={name}
        checked={query.has(name)}
        onChange={({ currentTarget }) => set({ [name]: currentTarget.checked ? "1" : "" })}
      />{" "}
      {children}
    </label>
  );
}

function Gaps({ gaps }: Pick<FlowRecord, "gaps">): JSX.Element | null {
  if (gaps.length === 0) return null;
  const causes = formatList([...new Set(gaps.map(({ message }) => message))], 1);
  return (
    <details class="notice warn small">
      <summary>
        Flows may be missing ({formatQuantity(gaps.length, "gap")}): {causes}
      </summary>
      <PagedList items={gaps} size={10}>
        {({ node, namespace, fromMs, toMs, message }, i) => (
          <li key={i}>
            {formatTime(fromMs)} to {formatTime(toMs)}
            {node !== "" && (
              <>
                , node <NodeLink name={node} />
              </>
            )}
            {namespace && `, namespace ${namespace}`}: {message}
          </li>
        )}
      </PagedList>
    </details>
  );
}
