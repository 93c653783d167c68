import type { JSX } from "preact";
import { changedHash, useRoute } from "../data/use-route.ts";

interface Props {
  readonly label: string;
  readonly placeholder: string;
  /** A URL parameter that the search replaces, and the text that stands for it until then. */
  readonly replaces?: { readonly name: string; readonly text: string };
}

/** Renders the field for the URL parameter `search`. It reads the URL itself, because a prop can be a letter behind. */
export function SearchInput({ label, placeholder, replaces }: Props): JSX.Element {
  const { query } = useRoute();
  const initial = replaces !== undefined && query.has(replaces.name) ? replaces.text : "";
  const set = (search: string): void =>
    location.replace(changedHash({ search, ...(replaces && { [replaces.name]: "" }) }));
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={placeholder}
      value={query.get("search") ?? initial}
      onInput={({ currentTarget }) => set(currentTarget.value)}
    />
  );
}
