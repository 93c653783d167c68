import { useEffect, useState } from "preact/hooks";

/** The console's pages, in the order of their keyboard shortcuts, starting at 1. */
export const PAGES = ["overview", "map", "clients", "limit", "streams", "policies", "explain"] as const;
export type Page = (typeof PAGES)[number];

export interface Route {
  readonly page: Page;
  /** The page's parameters. They are part of the URL so that users can share links. */
  readonly query: URLSearchParams;
}

export function parseRoute(hash: string): Route {
  const [name = "", query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const page = PAGES.find((known) => known === name) ?? "overview";
  return { page, query: new URLSearchParams(query) };
}

export function routeHash(page: Page, query: URLSearchParams = new URLSearchParams()): string {
  const text = query.toString();
  return `#/${page}${text === "" ? "" : `?${text}`}`;
}

export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const onHashChange = (): void => setHash(location.hash);
    window.addEventListener("hashchange", onHashChange);
    return () => window.removeEventListener("hashchange", onHashChange);
  }, []);
  return parseRoute(hash);
}
