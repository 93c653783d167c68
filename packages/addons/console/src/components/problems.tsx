import type { Finding } from "@bulrush/fleet";
import type { JSX } from "preact";
import { formatCount } from "../data/format.ts";
import { NodeLink } from "./node-link.tsx";
import { PagedList } from "./paged.tsx";

interface Props {
  readonly problems: readonly Finding[];
  readonly omittedProblems: number;
}

/** Renders problems with their effects and remedies. */
export function Problems({ problems, omittedProblems }: Props): JSX.Element {
  return (
    <section aria-label="Problems">
      <h2>Problems</h2>
      {problems.length === 0 ? (
        <p class="dim">No problems found.</p>
      ) : (
        <PagedList items={problems} size={5} listClass="panel">
          {(problem, i) => <Problem key={i} {...problem} />}
        </PagedList>
      )}
      {omittedProblems > 0 && <p class="dim">{formatCount(omittedProblems)} more problems are not listed.</p>}
    </section>
  );
}

function Problem({ severity, kind, subject, message, effect, remedy }: Finding): JSX.Element {
  const isNode = [`node ${subject}`, `Node ${subject}`].some((text) => message.includes(text));
  return (
    <li>
      <span class={`tag ${severity === "error" ? "bad" : "warn"}`}>{severity}</span> <strong>{kind}</strong>{" "}
      <span class="name">{isNode ? <NodeLink name={subject} /> : subject}</span>
      <div>{message}</div>
      {effect !== undefined && <div>Effect: {effect}</div>}
      <div class="dim">{remedy}</div>
    </li>
  );
}
