import { FELIX_FIELDS, type ReloadClass, type Setting, type SettingsTable } from "@bulrush/config";
import { defaultText } from "@bulrush/config/testing";
import { code, type Page } from "./page.ts";

type Entry = readonly [name: string, setting: Setting];

/** The heading and the introduction of the agent's settings, by the effect of a change. */
const RELOAD_GROUPS: Readonly<Record<ReloadClass | "startup", readonly [heading: string, introduction: string]>> = {
  startup: ["Read at startup", "These settings have no FelixConfiguration field."],
  process: ["Applied in place", "A change in a FelixConfiguration applies without a restart."],
  dataplane: [
    "Applied by the dataplane",
    "A change in a FelixConfiguration replaces the dataplane, without a restart.",
  ],
  graph: [
    "Applied by the calculation graph",
    "A change in a FelixConfiguration rebuilds the graph, or restarts an agent that has no `StateDir`.",
  ],
  restart: ["Applied by a restart", "A change in a FelixConfiguration restarts the agent (exit code 129)."],
};
const FIELDS = new Map([...FELIX_FIELDS].map(([field, { name }]) => [name, field]));

function section(prefix: string, [name, setting]: Entry): string[] {
  const { type, doc, critical } = setting;
  const isUnset = defaultText(setting) === "none" && setting.default === undefined;
  const variable = code(prefix + name.toUpperCase());
  const field = prefix === "FELIX_" ? FIELDS.get(name) : undefined;
  const sources = field === undefined ? variable : `${variable} or ${code(field)}`;
  return [
    `### ${name}`,
    critical ? `${doc} **Critical.**` : doc,
    `${sources}: ${type.label}. Default: ${isUnset ? "unset" : code(defaultText(setting))}.`,
  ];
}

function agentSections(entries: readonly Entry[]): string[] {
  const byGroup = Map.groupBy(entries, ([, { reload }]): string => reload ?? "startup");
  return Object.entries(RELOAD_GROUPS).flatMap(([group, [heading, introduction]]) => {
    const sections = (byGroup.get(group) ?? []).flatMap((entry) => section("FELIX_", entry));
    return [`## ${heading}`, introduction, ...sections];
  });
}

export function settingsPage(program: string, prefix: string, settings: SettingsTable): Page {
  const { used = [], ignored = [] } = Object.groupBy(Object.entries(settings), ([, { noEffect, supported }]) =>
    noEffect !== undefined && supported === undefined ? "ignored" : "used",
  );
  const isAgent = prefix === "FELIX_";
  const sources = isAgent
    ? "environment variable and, if it has one, its FelixConfiguration field"
    : "environment variable";
  const blocks = [
    `# ${program} settings`,
    `Each setting is listed under its name in the settings file, with its ${sources}. Lists are comma-separated. A **critical** setting never falls back to its default. See [Configuration](configuration.md) for the sources, their priority and the handling of invalid values.`,
    ...(isAgent ? agentSections(used) : ["## Settings", ...used.flatMap((entry) => section(prefix, entry))]),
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
