import type { FleetView, ManagerStatus } from "@bulrush/proto/admin";
import type { ComponentChildren, JSX } from "preact";
import { formatQuantity } from "../data/format.ts";
import type { Polled } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import { SignInForm } from "./sign-in-form.tsx";
import type { Stat } from "./stats.tsx";
import { ThemeButton } from "./theme-button.tsx";

interface Props {
  readonly status: Polled<ManagerStatus>;
  readonly fleet: Polled<FleetView>;
  /** The navigation bar. */
  readonly children: ComponentChildren;
}

/** Renders the fleet's health, and the manager's name, version and problems, at the top of every page. */
export function ServerHeader({ status: { value, error, cause }, fleet, children }: Props): JSX.Element {
  const health =
    fleet.error === undefined ? fleet.value && healthOf(fleet.value) : { value: "Fleet unknown", tone: "warn" };
  return (
    <header>
      <div class="row">
        <strong class="brand">Bulrush</strong>
        {children}
        <span class="grow" />
        {health && !(health.tone === "good" && value?.problems.length) && (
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
      {value?.problems.map(({ message, remedy }) => (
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
