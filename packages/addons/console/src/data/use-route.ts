import { useEffect, useState } from "preact/hooks";

/** The pages in the navigation bar, in the order of their keyboard shortcuts, starting at 1. */
export const PAGES = ["map", "flows", "policies", "explain", "fleet"] as const;
export type Page = (typeof PAGES)[number] | "node";

export interface PageRoute {
  readonly page: Page;
  /** The page's parameters. They are part of the URL so that users can share links. */
  readonly query: URLSearchParams;
}

export function parseRoute(hash: string): PageRoute {
  const [name = "", query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const page = [...PAGES, "node" as const].find((known) => known === name) ?? "map";
  return { page, query: new URLSearchParams(query) };
}

/** Returns the URL fragment of a page. Omits empty parameters. */
export function routeHash(page: Page, query: Readonly<Record<string, string>> = {}): string {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== "")).toString();
  return `#/${page}${text === "" ? "" : `?${text}`}`;
}

/** Returns the URL fragment of the current page with some parameters changed. */
export function changedHash(changes: Readonly<Record<string, string>>): string {
  const { page, query } = parseRoute(location.hash);
  return routeHash(page, { ...Object.fromEntries(query), ...changes });
}

export function useRoute(): PageRoute {
  const [, setHash] = useState(location.hash);
  useEffect(() => {
    const onHashChange = (): void => setHash(location.hash);
    window.addEventListener("hashchange", onHashChange);
    return () => window.removeEventListener("hashchange", onHashChange);
  }, []);
  // The event comes later than the change, so a render in between must not use the hash of the last event.
  return parseRoute(location.hash);
}
