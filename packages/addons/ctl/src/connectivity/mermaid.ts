import type { Listing, Peer } from "@bulrush/analysis";
import { connectionLabels } from "./labels.ts";

/** Mermaid's default `maxEdges` and `maxTextSize`. Viewers such as GitHub do not render a larger diagram. */
export const MERMAID_LIMITS = { edges: 500, characters: 50_000 } as const;

/** Formats connectivity as a Mermaid flowchart with one subgraph per namespace. */
export function connectivityMermaid(connectivity: Listing): string {
  const { peers, connections, incomplete } = connectivity;
  const nodeIds = new Map(peers.map(({ id }, i) => [id, `n${i}`]));
  const node = ({ id, kind, namespace }: Peer): string =>
    namespace === undefined
      ? `${nodeIds.get(id)}([${quote(id)}])`
      : `${nodeIds.get(id)}[${quote(kind === "workload" ? id.slice(namespace.length + 1) : id)}]`;
  const groups = Map.groupBy(peers, ({ kind, namespace = "" }) => (kind === "workload" ? namespace : ""));
  const labels = connectionLabels(connectivity);
  const lines = [
    ...[...groups].flatMap(([namespace, members], i) =>
      namespace === ""
        ? members.map(node)
        : [`subgraph s${i}[${quote(namespace)}]`, ...members.map((peer) => `  ${node(peer)}`), "end"],
    ),
    ...connections.map(
      ({ from, to, isPartial }, i) =>
        `${nodeIds.get(from)} ${isPartial ? "-.->" : "-->"}|${quote(labels[i] ?? "")}| ${nodeIds.get(to)}`,
    ),
    ...incomplete.map((reason, i) => `w${i}>${quote(`Incomplete: ${reason}`)}]`),
  ];
  return `flowchart LR\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

/**
 * Quotes a label, with entity codes for everything that Mermaid, Markdown or HTML could interpret. Mermaid recognizes
 * "direction LR" even inside quotes.
 */
function quote(text: string): string {
  return `"${text.replaceAll(/[^A-Za-z0-9 .,/()-]|(?<=direction) /gu, (char) => `#${char.codePointAt(0)};`)}"`;
}
