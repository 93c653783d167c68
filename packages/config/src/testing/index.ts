import { FELIX_FIELDS } from "../felix/resource.ts";
import { defaultText } from "../load.ts";
import type { ReloadClass, SettingsTable } from "../setting.ts";

const RELOAD: Readonly<Record<ReloadClass, string>> = {
  process: "live",
  dataplane: "live; replaces the dataplane",
  graph: "live; rebuilds the graph, or restarts without `StateDir`",
  restart: "restart (exit code 129)",
};

/** Renders a settings table as Markdown, for comparison with a SETTINGS.md golden file. */
export function renderReference(program: string, prefix: string, table: SettingsTable): string {
  const fields = new Map([...FELIX_FIELDS].map(([field, { name }]) => [name, `\`${field}\``]));
  const header = ["Setting", "Type", "Default", "Description"];
  if (prefix === "FELIX_") header.push("FelixConfiguration field", "Reload");
  const rows = Object.entries(table).map(([name, setting]) => {
    const { type, doc, critical, noEffect, reload, supported } = setting;
    const notes = [doc, !supported && noEffect && `No effect, because ${noEffect}.`, critical && "**Critical.**"];
    return [
      `\`${name}\`<br>\`${prefix}${name.toUpperCase()}\``,
      type.label,
      defaultText(setting) === "none" && setting.default === undefined ? "(unset)" : `\`${defaultText(setting)}\``,
      notes.filter(Boolean).join(" "),
      fields.get(name) ?? "-",
      reload === undefined ? "not read from the datastore" : RELOAD[reload],
    ].slice(0, header.length);
  });
  const line = (cells: string[]) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [
    `# Settings of ${program}`,
    "",
    "Generated from the settings table. Lists are comma-separated. A **critical** setting never falls back to its default.",
    "See [Configuration](../../docs/reference/configuration.md) for the sources, their priority and the handling of invalid values.",
    "",
    ...[header, header.map(() => "---"), ...rows].map(line),
    "",
  ].join("\n");
}
