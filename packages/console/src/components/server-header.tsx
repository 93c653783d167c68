import type { ManagerStatus, StatusView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import type { Polled } from "../data/use-polled.ts";
import { ThemeButton } from "./theme-button.tsx";

/** Renders the manager's name, version and problems at the top of every page. */
export function ServerHeader({ status }: { readonly status: Polled<ManagerStatus> }): JSX.Element {
  const { value, error } = status;
  return (
    <header>
      <div class="row">
        <strong class="brand">Bulrush</strong>
        {value !== undefined && (
          <span class="dim">
            {value.name} · {value.version}
          </span>
        )}
        <span class="grow" />
        <ThemeButton />
      </div>
      {error !== undefined && (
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

/** Renders a Typha's readiness. */
export function State({ status: { state, ready } }: { readonly status: StatusView }): JSX.Element {
  return (
    <span class={`tag ${ready ? "good" : "warn"}`}>{ready ? "ready" : state === "running" ? "not ready" : state}</span>
  );
}
