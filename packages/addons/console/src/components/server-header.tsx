import { outageEffect } from "@bulrush/fleet";
import type { FleetView, ManagerStatus } from "@bulrush/proto/admin";
import type { ComponentChildren, JSX } from "preact";
import type { ConsoleDiagnosis } from "../data/diagnosis.ts";
import { formatQuantity } from "../data/format.ts";
import type { Polled } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import { SignInForm } from "./sign-in-form.tsx";
import type { Stat } from "./stats.tsx";
import { ThemeButton } from "./theme-button.tsx";

interface Props {
  readonly status: Polled<ManagerStatus>;
  readonly fleet: Polled<FleetView>;
  readonly diagnosis: ConsoleDiagnosis;
  /** Whether the page below has a list of all problems. */
  readonly listsProblems: boolean;
  /** The navigation bar. */
  readonly children: ComponentChildren;
}

/** Renders the fleet's health, and the manager's name, version and problems, at the top of every page. */
export function ServerHeader({ status, fleet, diagnosis, listsProblems, children }: Props): JSX.Element {
  const { value, error, cause } = status;
  const { outage, findings } = diagnosis;
  const connectedAgents = fleet.error === undefined ? (fleet.value?.agents.connected ?? 0) : 0;
  const unknown = { value: outage ?? "Fleet unknown", tone: outage === undefined ? "warn" : "bad" };
  const health = fleet.error === undefined ? fleet.value && healthOf(fleet.value) : unknown;
  // A lack of storage lasts for good and says nothing about the page, unless there is no Fleet page to list it.
  const isRelevant = (kind: string): boolean => kind !== "EphemeralStorage" || value?.hasTypha === false;
  const ownKinds = new Set(listsProblems ? [] : value?.problems.map(({ kind }) => kind));
  const notices = findings.filter(({ kind }) => ownKinds.has(kind) && isRelevant(kind));
  return (
    <header>
      <div class="row">
        <strong class="brand">Bulrush</strong>
        {children}
        <span class="grow" />
        {health && !(health.tone === "good" && notices.length > 0) && (
          <a class={`tag ${health.tone}`} href={routeHash("fleet")}>
            {health.value}
          </a>
        )}
        {value !== undefined && (
          <span class="dim">
            {value.name} · {value.version}
          </span>
        )}
        <ThemeButton />
      </div>
      {cause === 403 && (
        <details class="notice small">
          <summary>This token can show only the flows and isolated workloads of its own namespaces.</summary>
          <SignInForm reason={error} />
        </details>
      )}
      {error !== undefined && cause !== 403 && (
        <p class="notice bad" role="alert">
          {error}.{value !== undefined && " Showing the last data received."}
        </p>
      )}
      {outage !== undefined && (
        <p class="notice bad" role="alert">
          {outage}. {outageEffect(connectedAgents)}. Run <code>bulrushctl status</code> for the cause.
        </p>
      )}
      {notices.map(({ message, remedy }) => (
        <p key={message} class="notice warn small">
          {message}. {remedy}.
        </p>
      ))}
    </header>
  );
}

/** Sums up the fleet. It is "Healthy" only if it has no problem at all. */
export function healthOf({ healthy, problems, omittedProblems }: FleetView): Required<Pick<Stat, "value" | "tone">> {
  const count = problems.length + omittedProblems;
  if (!healthy) return { value: formatQuantity(count, "problem"), tone: "bad" };
  if (count === 0) return { value: "Healthy", tone: "good" };
  const noun =
    problems.every(({ kind }) => kind === "ChangePending") && omittedProblems === 0 ? "pending change" : "warning";
  return { value: formatQuantity(count, noun), tone: "warn" };
}
