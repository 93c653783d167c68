import type { StatusView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { formatQuantity } from "../data/format.ts";
import type { Polled } from "../data/use-polled.ts";
import { ThemeButton } from "./theme-button.tsx";

/** Renders the server's name, version, readiness and problems at the top of every page. */
export function ServerHeader({ status }: { readonly status: Polled<StatusView> }): JSX.Element {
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
        {value !== undefined && <State status={value} />}
        {value !== undefined && <span class="dim">{formatQuantity(value.connections.streaming, "stream")}</span>}
        <span class="grow" />
        <ThemeButton />
      </div>
      {error !== undefined && (
        <p class="notice bad" role="alert">
          {error}.{value !== undefined && " Showing the last data received."}
        </p>
      )}
      {value !== undefined && value.problems.length > 0 && (
        <details class="notice warn">
          <summary>{formatQuantity(value.problems.length, "problem")} in the datastore</summary>
          <ul>
            {value.problems.map((problem) => (
              <li key={problem}>{problem}</li>
            ))}
          </ul>
        </details>
      )}
      {value !== undefined && !value.ready && (
        <details class="notice warn" open>
          <summary>Not ready: new clients are not routed to this Typha</summary>
          <pre>{value.health}</pre>
        </details>
      )}
    </header>
  );
}

/** Renders a Typha's readiness. */
export function State({ status: { state, ready } }: { readonly status: StatusView }): JSX.Element {
  return (
    <span class={`tag ${ready ? "good" : "warn"}`}>{ready ? "ready" : state === "running" ? "not ready" : state}</span>
  );
}
