import {
  decidedBy,
  type ExplainStep,
  type FlowVerdict,
  type HostVerdict,
  type Outcome,
  policyName,
  type SideVerdict,
} from "@bulrush/verdict";
import type { JSX } from "preact";
import { formatPolicyKinds } from "../data/format.ts";
import { currentValue } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import type { FlowInput } from "../graph/flow-input.ts";
import { useGraph } from "../graph/use-graph.ts";
import { GraphBar } from "./graph-bar.tsx";

/** Renders the current verdict of a flow. Shows none while the manager cannot confirm it. */
export function ExplanationView({ flow }: { readonly flow: FlowInput }): JSX.Element {
  const query = useGraph("explain", flow);
  const result = currentValue(query)?.result;
  return (
    <>
      <GraphBar query={{ ...query, atMs: undefined }} />
      <div aria-live="polite">
        {result?.ok === false && <p class="notice bad">{result.problem}</p>}
        {result?.ok === true && result.explanations.map((explanation, i) => <Verdict key={i} {...explanation} />)}
      </div>
    </>
  );
}

/** Renders a flow's verdict and the evaluation steps that led to it. */
function Verdict({ flow, verdict }: { readonly flow: FlowInput; readonly verdict: FlowVerdict }): JSX.Element {
  return (
    <section>
      <h2>
        <VerdictTag verdict={verdict.verdict} /> {flow.from} → {flow.to}{" "}
        <span class="dim">
          {flow.protocol} {flow.port}, IPv{verdict.ipVersion}
        </span>
      </h2>
      {(verdict.notes ?? []).map((note) => (
        <p key={note} class="notice">
          {note}
        </p>
      ))}
      {verdict.staged !== undefined && (
        <p class="notice">
          If the staged policies were enforced: <VerdictTag verdict={verdict.staged} />
        </p>
      )}
      <div class="columns">
        <Side title={`Egress of ${flow.from}`} direction="egress" side={verdict.egress} />
        <Side title={`Ingress of ${flow.to}`} direction="ingress" side={verdict.ingress} />
      </div>
      {(verdict.hosts ?? []).map((host, i) => (
        <Side
          key={i}
          title={`Host endpoint ${host.endpoint}, ${host.direction}, ${host.stage}`}
          direction={host.direction}
          side={host}
        />
      ))}
    </section>
  );
}

type Direction = HostVerdict["direction"];

interface SideProps {
  readonly title: string;
  readonly direction: Direction;
  readonly side: (Omit<SideVerdict, "verdict"> & Pick<HostVerdict, "verdict">) | undefined;
}

/** Renders the evaluation at a workload or at one stage of a host endpoint. */
function Side({ title, direction, side }: SideProps): JSX.Element {
  return (
    <article>
      <h3>{title}</h3>
      {side === undefined ? (
        <p class="dim">Not evaluated, because it is not an endpoint of this cluster.</p>
      ) : (
        <>
          <p>
            <Decided direction={direction} outcome={side} />
          </p>
          <p>{side.why}</p>
          {side.missingRule !== undefined && (
            <p>
              To allow it, add this rule to a NetworkPolicy that selects the pod: <code>{side.missingRule}</code>
            </p>
          )}
          {side.next !== undefined && side.missingRule === undefined && (
            <p class="dim">
              Without this match: <Decided direction={direction} outcome={side.next} />: {side.next.why}
            </p>
          )}
          {side.staged !== undefined && (
            <p class="dim">
              With the staged policies: <Decided direction={direction} outcome={side.staged} />: {side.staged.why}
            </p>
          )}
          <Steps direction={direction} steps={side.steps} />
          {side.unselected !== undefined && side.unselected.length > 0 && (
            <details>
              <summary>
                {side.unselected.length === 1 ? "A policy that does" : `${side.unselected.length} policies that do`} not
                apply
              </summary>
              <ul>
                {side.unselected.map(({ policy, why }) => (
                  <li key={policy}>
                    <PolicyLink policy={policy} />: {why}
                  </li>
                ))}
              </ul>
            </details>
          )}
        </>
      )}
    </article>
  );
}

function Steps({
  direction,
  steps,
}: {
  readonly direction: Direction;
  readonly steps: readonly ExplainStep[];
}): JSX.Element {
  return (
    <ol class="steps">
      {steps.map((step, i) => (
        <li key={i} class={step.outcome}>
          <span class="name">
            <PolicyLink policy={step.policy}>{decidedBy(step, direction) || "end of evaluation"}</PolicyLink>
          </span>{" "}
          <span class={`tag ${toneOf(step.action)}`}>
            {step.action === "none" ? step.outcome : `${step.outcome}: ${step.action}`}
          </span>
          <div class="dim small">{step.why}</div>
        </li>
      ))}
    </ol>
  );
}

/** Renders a verdict and the rule or default action that decided it, with a link to its policy. */
export function DecisionView({
  verdict,
  by,
  policy,
}: Pick<HostVerdict, "verdict"> & Record<"by" | "policy", string>): JSX.Element {
  return (
    <>
      <VerdictTag verdict={verdict} />
      {by !== "" && " by "}
      {by !== "" && <PolicyLink policy={policy}>{by}</PolicyLink>}
    </>
  );
}

function Decided({
  direction,
  outcome,
}: {
  readonly direction: Direction;
  readonly outcome: Outcome & Pick<SideVerdict, "isolatedBy">;
}): JSX.Element {
  const isolating = outcome.by !== undefined && outcome.isolatedBy?.length === 1 ? outcome.isolatedBy[0] : undefined;
  return (
    <DecisionView verdict={outcome.verdict} by={decidedBy(outcome, direction)} policy={isolating ?? outcome.policy} />
  );
}

/** Links to a policy's entry on the Policies page. Profiles and default actions have no entry. */
export function PolicyLink({ policy, children }: { readonly policy: string; readonly children?: string }): JSX.Element {
  const text = formatPolicyKinds(children ?? policyName(policy));
  if (policy === "" || policy.startsWith("profile/")) return <>{text}</>;
  return <a href={routeHash("policies", { policy })}>{text}</a>;
}

function VerdictTag({ verdict }: { readonly verdict: "allow" | "deny" | "none" }): JSX.Element {
  return <span class={`tag ${toneOf(verdict)}`}>{verdict === "none" ? "no verdict" : verdict}</span>;
}

function toneOf(action: ExplainStep["action"]): string {
  return action === "allow" ? "good" : action === "deny" ? "bad" : "";
}
