import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { routeHash } from "../data/use-route.ts";
import type { FlowInput } from "../graph/flow-input.ts";
import { useGraph } from "../graph/use-graph.ts";
import { ExplanationView } from "../components/verdict.tsx";

const FIELDS: readonly (readonly [keyof FlowInput, label: string, hint: string])[] = [
  ["from", "From", "namespace/pod or address"],
  ["to", "To", "namespace/pod, address, service:namespace/name"],
  ["protocol", "Protocol", "tcp"],
  ["port", "Port", "443 or a port name"],
];
/** Fields that the form shows only if the URL has them, as some links from the map do. */
const EXTRA_FIELDS: typeof FIELDS = [
  ["sourcePort", "Source port", "any"],
  ["icmpType", "ICMP type", "any"],
  ["icmpCode", "ICMP code", "0"],
  ["ipVersion", "IP version", "4 or 6"],
];

interface Props {
  /** URL parameters that describe the flow: `from`, `to`, `protocol`, `port` and the extra fields. */
  readonly query: URLSearchParams;
}

/** Shows whether a flow is allowed and which rule decides. The browser evaluates the flow against the manager's snapshot. */
export function ExplainPage({ query }: Props): JSX.Element {
  const extraFields = EXTRA_FIELDS.filter(([name]) => query.has(name));
  const submitted: FlowInput = {
    from: query.get("from") ?? "",
    to: query.get("to") ?? "",
    protocol: query.get("protocol") ?? "tcp",
    port: query.get("port") ?? "",
    ...Object.fromEntries(extraFields.map(([name]) => [name, query.get(name)])),
  };
  const [draft, setDraft] = useState(submitted);
  useLayoutEffect(() => setDraft(submitted), [JSON.stringify(submitted)]);
  const pods = useGraph("pods", "").value?.result ?? [];
  // Each submission is a new query, even for the same flow.
  const [submissions, setSubmissions] = useState(0);
  const hasFlow = submitted.from !== "" || submitted.to !== "";
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = routeHash("explain", { ...draft });
    setSubmissions(submissions + 1);
  };
  return (
    <>
      <form class="fields" onSubmit={submit}>
        {[...FIELDS, ...extraFields].map(([name, label, hint]) => (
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
          {pods.map(({ name }, i) => (
            <option key={i} value={name} />
          ))}
        </datalist>
        <button type="submit" class="primary">
          Explain
        </button>
      </form>
      {hasFlow && <ExplanationView key={submissions} flow={submitted} />}
    </>
  );
}
