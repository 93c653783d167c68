import type { ProbedFlow } from "../harness/lab/pod-flows.ts";

export interface TableStyle {
  readonly color: boolean;
}

const RESET = "\u001b[0m";
const CODES = { allow: "\u001b[32m", deny: "\u001b[2m", mismatch: "\u001b[41m" } as const;

function colorize(text: string, kind: keyof typeof CODES, style: TableStyle): string {
  return style.color ? `${CODES[kind]}${text}${RESET}` : text;
}

/**
 * Renders the connectivity table, with a row per source pod and a column per destination port. A cell is "yes" if the
 * flow connected, "-" if it did not, or blank if it was not tested. A leading "!" marks a mismatch with `explain`.
 */
export function renderTable(flows: readonly ProbedFlow[], style: TableStyle): string {
  const rows = [...new Set(flows.map((flow) => flow.from.name))].sort();
  const columns = new Map<string, { readonly pod: string; readonly port: string }>();
  for (const { to, protocol, port } of flows)
    columns.set(`${to.name} ${String(port).padStart(5, "0")} ${protocol}`, {
      pod: to.name,
      port: `${protocol}/${port}`,
    });
  const keys = [...columns.keys()].sort();
  const cells = new Map(flows.map((flow) => [`${flow.from.name} ${flow.to.name} ${flow.protocol}/${flow.port}`, flow]));
  const widths = keys.map((key) => Math.max(columns.get(key)?.pod.length ?? 0, columns.get(key)?.port.length ?? 0));
  const labelWidth = Math.max(...rows.map((row) => row.length), "from \\ to".length);
  const lines = [
    [
      "from \\ to".padEnd(labelWidth),
      ...keys.map((_key, i) => headerCell(keys, i, columns).padEnd(widths[i] ?? 0)),
    ].join("  "),
    ["".padEnd(labelWidth), ...keys.map((key, i) => (columns.get(key)?.port ?? "").padEnd(widths[i] ?? 0))].join("  "),
  ];
  for (const row of rows) {
    const line = keys.map((key, i) => {
      const column = columns.get(key);
      const flow = cells.get(`${row} ${column?.pod ?? ""} ${column?.port ?? ""}`);
      const width = widths[i] ?? 0;
      if (flow === undefined) return "".padEnd(width);
      const text = flow.connects ? "yes" : "-";
      if (flow.connects !== flow.explained)
        return colorize(`!${text}`, "mismatch", style) + " ".repeat(width - text.length - 1);
      return colorize(text, flow.connects ? "allow" : "deny", style) + " ".repeat(width - text.length);
    });
    lines.push([row.padEnd(labelWidth), ...line].join("  "));
  }
  return lines.map((line) => line.trimEnd()).join("\n");
}

/** Returns the pod name for the pod's first column, and "" for its other columns. */
function headerCell(
  keys: readonly string[],
  i: number,
  columns: ReadonlyMap<string, { readonly pod: string }>,
): string {
  const pod = columns.get(keys[i] ?? "")?.pod ?? "";
  return i > 0 && columns.get(keys[i - 1] ?? "")?.pod === pod ? "" : pod;
}

/** Formats the flows for `-o json`. `probed` is false if the verdicts are computed. */
export function flowsAsJson(flows: readonly ProbedFlow[], probed: boolean): string {
  return JSON.stringify({
    probed,
    flows: flows.map(({ from, to, protocol, port, connects, explained }) => ({
      from: from.name,
      to: to.name,
      protocol,
      port,
      verdict: connects ? "allow" : "deny",
      explained: explained ? "allow" : "deny",
    })),
  });
}
