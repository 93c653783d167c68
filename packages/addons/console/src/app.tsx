import type { FleetView, ManagerStatus } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { diagnoseConsole, HasCurrentState } from "./data/diagnosis.ts";
import { usePolled } from "./data/use-polled.ts";
import { type Page, PAGES, routeHash, useRoute } from "./data/use-route.ts";
import { ExplainPage } from "./pages/explain-page.tsx";
import { FleetPage } from "./pages/fleet-page.tsx";
import { FlowsPage } from "./pages/flows-page.tsx";
import { MapPage } from "./pages/map-page.tsx";
import { NodePage } from "./pages/node-page.tsx";
import { PoliciesPage } from "./pages/policies-page.tsx";
import { Isolation } from "./components/isolation.tsx";
import { SignInForm } from "./components/sign-in-form.tsx";
import { ServerHeader } from "./components/server-header.tsx";

const titleOf = (page: Page): string => page.charAt(0).toUpperCase() + page.slice(1);

/** Renders the web console that the manager serves. The package's README has the data flow. */
export function App(): JSX.Element {
  const { page: requested, query } = useRoute();
  const status = usePolled<ManagerStatus>("/api/v1/manager");
  const hasTypha = status.value?.hasTypha === true;
  // A tenant may query only flows and isolation counts.
  const isTenant = status.cause === 403;
  const isHidden = (name: Page): boolean => {
    if (isTenant) return !["map", "flows", "policies"].includes(name);
    return name === "fleet" && status.value?.hasTypha === false;
  };
  const pages = PAGES.filter((name) => !isHidden(name));
  const page = isHidden(requested) ? "map" : requested;
  const fleet = usePolled<FleetView>(hasTypha ? "/api/v1/fleet" : undefined);
  const diagnosis = diagnoseConsole(status, fleet);
  const title = page === "node" ? `Node ${query.get("name") ?? ""}` : titleOf(page);
  const main = useRef<HTMLElement>(null);
  const skipToMain = (event: Event): void => {
    event.preventDefault();
    main.current?.focus();
  };
  useKeyboardShortcuts(pages);
  useEffect(() => {
    document.title = `${title} · Bulrush`;
  }, [title]);
  if (status.cause === 401)
    return (
      <main>
        <h1>Sign in</h1>
        <SignInForm reason={status.error} />
      </main>
    );
  return (
    <HasCurrentState.Provider value={diagnosis.hasCurrentState}>
      <a class="skip" href="#main" onClick={skipToMain}>
        Skip to main content
      </a>
      <ServerHeader status={status} fleet={fleet} diagnosis={diagnosis} listsProblems={page === "fleet"}>
        <nav aria-label="Pages">
          {pages.map((name, i) => (
            <a
              key={name}
              href={routeHash(name)}
              aria-current={name === page ? "page" : undefined}
              title={`Shortcut: ${i + 1}`}
            >
              {titleOf(name)}
            </a>
          ))}
        </nav>
      </ServerHeader>
      <main class={`${page}-page`} id="main" ref={main} tabIndex={-1}>
        <h1>{title}</h1>
        {page === "map" && (
          <MapPage query={query} stateKeys={status.value?.keys} hasCurrentFlows={diagnosis.hasCurrentFlows} />
        )}
        {page === "flows" && <FlowsPage query={query} />}
        {page === "node" && <NodePage query={query} hasTypha={hasTypha} />}
        {page === "fleet" && <FleetPage polled={fleet} diagnosis={diagnosis} />}
        {page === "policies" && (isTenant ? <Isolation search="" /> : <PoliciesPage query={query} />)}
        {page === "explain" && <ExplainPage query={query} />}
      </main>
    </HasCurrentState.Provider>
  );
}

/** Installs keyboard shortcuts: number keys switch pages, and "/" focuses the first input field. */
function useKeyboardShortcuts(pages: readonly Page[]): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return;
      const page = pages[Number(event.key) - 1];
      if (page !== undefined) location.hash = routeHash(page);
      else if (event.key === "/") {
        const field = document.querySelector<HTMLInputElement>("main input");
        if (field === null) return;
        event.preventDefault();
        field.focus();
      }
    };
    window.addEventListener("keydown", onKeyDown);
    return () => window.removeEventListener("keydown", onKeyDown);
  }, [pages.length]);
}

function isTyping(target: EventTarget | null): boolean {
  return target instanceof HTMLInputElement || target instanceof HTMLSelectElement;
}
