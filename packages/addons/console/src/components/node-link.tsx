import type { JSX } from "preact";
import { routeHash } from "../data/use-route.ts";

export function NodeLink({ name }: { readonly name: string }): JSX.Element {
  return <a href={routeHash("node", { name })}>{name}</a>;
}
