import { FELIX_FIELDS, type ReloadClass, type Setting, type SettingsTable } from "@bulrush/config";
import { defaultText } from "@bulrush/config/testing";
import { code, type Page } from "./page.ts";

const RELOAD: Readonly<Record<ReloadClass, string>> = {
  process: "A change applies without a restart.",
  dataplane: "A change replaces the dataplane without a restart.",
  graph: "A change rebuilds the calculation graph, or restarts an agent that has no `StateDir`.",
  restart: "A change restarts the agent (exit code 129).",
};
const FIELDS = new Map([...FELIX_FIELDS].map(([field, { name }]) => [name, field]));

function section(prefix: string, name: string, setting: Setting): string[] {
  const { type, doc, critical, reload } = setting;
  const isUnset = defaultText(setting) === "none" && setting.default === undefined;
  const facts = [
    `- Variable: ${code(prefix + name.toUpperCase())}`,
    `- Type: ${type.label}. Default: ${isUnset ? "unset" : code(defaultText(setting))}.`,
  ];
  const field = FIELDS.get(name);
  if (prefix === "FELIX_" && reload !== undefined)
    facts.push(`- ${field === undefined ? "" : `FelixConfiguration field: ${code(field)}. `}${RELOAD[reload]}`);
  return [`### ${name}`, critical ? `${doc} **Critical.**` : doc, facts.join("\n")];
}

export function settingsPage(program: string, prefix: string, settings: SettingsTable): Page {
  const { used = [], ignored = [] } = Object.groupBy(Object.entries(settings), ([, { noEffect, supported }]) =>
    noEffect !== undefined && supported === undefined ? "ignored" : "used",
  );
  const blocks = [
    `# ${program} settings`,
    "Lists are comma-separated. A **critical** setting never falls back to its default. See [Configuration](configuration.md) for the sources, their priority and the handling of invalid values.",
    "## Settings",
    ...used.flatMap(([name, setting]) => section(prefix, name, setting)),
  ];
  if (ignored.length > 0)
    blocks.push(
      "## Settings without effect",
      "These settings are accepted for compatibility with Calico, and ignored.",
      ignored
        .map(([name]) => code(name))
        .sort()
        .join(", "),
    );
  return { source: "the program's settings table", blocks };
}
