import type { FleetProblem, FleetView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { formatCount } from "../data/format.ts";
import { NodeLink } from "./node-link.tsx";
import { Paged } from "./paged.tsx";

/** Renders problems with their remedies. */
export function Problems({ problems, omittedProblems }: Pick<FleetView, "problems" | "omittedProblems">): JSX.Element {
  return (
    <section aria-label="Problems">
      <h2>Problems</h2>
      {problems.length === 0 ? (
        <p class="dim">No problems found.</p>
      ) : (
        <Paged items={problems} size={5}>
          {(visible) => (
            <ul class="panel">
              {visible.map((problem, i) => (
                <Problem key={i} problem={problem} />
              ))}
            </ul>
          )}
        </Paged>
      )}
      {omittedProblems > 0 && <p class="dim">{formatCount(omittedProblems)} more problems are not listed.</p>}
    </section>
  );
}

function Problem({
  problem: { severity, kind, subject, message, remedy },
}: {
  readonly problem: FleetProblem;
}): JSX.Element {
  const isNode = [`node ${subject}`, `Node ${subject}`].some((text) => message.includes(text));
  return (
    <li>
      <span class={`tag ${severity === "error" ? "bad" : "warn"}`}>{severity}</span> <strong>{kind}</strong>{" "}
      <span class="name">{isNode ? <NodeLink name={subject} /> : subject}</span>
      <div>{message}</div>
      <div class="dim">{remedy}</div>
    </li>
  );
}
