import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { routeHash } from "../data/use-route.ts";
import type { FlowInput, ExplainResult } from "../graph/messages.ts";
import type { GraphView } from "../graph/use-graph.ts";
import { GraphBar } from "../components/graph-bar.tsx";
import { Verdict } from "../components/verdict.tsx";

const FIELDS: readonly (readonly [keyof FlowInput, label: string, hint: string])[] = [
  ["from", "From", "namespace/pod or address"],
  ["to", "To", "namespace/pod, address, service:namespace/name"],
  ["protocol", "Protocol", "tcp"],
  ["port", "Port", "443"],
];
/** The maximum number of autocomplete suggestions. Longer lists are slow to render. */
const MAX_SUGGESTIONS = 1000;

interface Props {
  readonly graph: GraphView;
  /** URL parameters that describe the flow: `from`, `to`, `protocol` and `port`. */
  readonly query: URLSearchParams;
}

/** Shows whether a flow is allowed and which rule decides. The browser evaluates the flow against Typha's snapshot. */
export function ExplainPage({ graph, query }: Props): JSX.Element {
  const submitted: FlowInput = {
    from: query.get("from") ?? "",
    to: query.get("to") ?? "",
    protocol: query.get("protocol") ?? "tcp",
    port: query.get("port") ?? "",
  };
  const [draft, setDraft] = useState(submitted);
  const [explanation, setExplanation] = useState<ExplainResult>();
  const { snapshot } = graph;
  const hasFlow = submitted.from !== "" || submitted.to !== "";
  useEffect(() => {
    if (snapshot === undefined || !hasFlow) return;
    let isStale = false;
    void graph.explain(submitted).then((response) => {
      if (!isStale) setExplanation(response);
    });
    return () => {
      isStale = true;
    };
  }, [snapshot, submitted.from, submitted.to, submitted.protocol, submitted.port]);
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = routeHash("explain", new URLSearchParams({ ...draft }));
  };
  return (
    <>
      <GraphBar graph={graph} />
      <form class="fields" onSubmit={submit}>
        {FIELDS.map(([name, label, hint]) => (
          <label key={name}>
            {label}
            <input
              name={name}
              value={draft[name]}
              placeholder={hint}
              list={name === "from" || name === "to" ? "workloads" : undefined}
              autocomplete="off"
              onInput={({ currentTarget }) => setDraft({ ...draft, [name]: currentTarget.value })}
            />
          </label>
        ))}
        <datalist id="workloads">
          {(snapshot?.workloads ?? []).slice(0, MAX_SUGGESTIONS).map((workload) => (
            <option key={workload} value={workload} />
          ))}
        </datalist>
        <button type="submit" class="primary">
          Explain
        </button>
      </form>
      <div aria-live="polite">
        {explanation !== undefined && hasFlow && (explanation.ok ? explanation.explanations.map(({ flow, verdict }) => <Verdict key={`${flow.to} ${flow.port}`} flow={flow} verdict={verdict} />) : <p class="notice bad">{explanation.problem}</p>)}
      </div>
    </>
  );
}
