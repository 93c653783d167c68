import { must } from "@bulrush/base";
import { COMMANDS, DATASTORE_HELP, KUBECONFIG_OPTIONS, optionsOf } from "@bulrush/ctl/testing";
import { code, fence, type Page, prose, table } from "./page.ts";

type Entry = (typeof COMMANDS)[number];

type Options = typeof KUBECONFIG_OPTIONS;

interface OptionGroup {
  readonly title: string;
  readonly options: Options;
}

/** The options that the page prints once. Each group is taken from one `command` that has it. */
const SHARED_OPTIONS = [
  { title: "Admin API", command: "status", names: ["admin", "token-file"] },
  { title: "TLS", command: "status", names: ["ca-file", "cert-file", "key-file", "cn", "uri-san"] },
  { title: "Installation", command: "status", names: ["bulrush-namespace"] },
  { title: "Agent socket", command: "drift", names: ["socket"] },
  { title: "Node", command: "drift", names: ["node"] },
  { title: "Manifest", command: "convert", names: ["file"] },
  { title: "Repository", command: "validate", names: ["file"] },
  { title: "File exclusion", command: "validate", names: ["exclude"] },
  { title: "Kustomize", command: "validate", names: ["kustomize"] },
  { title: "Flow record", command: "flows", names: ["since", "until", "flows", "min-coverage"] },
];

async function loadGroup({ title, command, names }: (typeof SHARED_OPTIONS)[number]): Promise<OptionGroup> {
  const entry = must(
    COMMANDS.find(({ name }) => name === command),
    `the command ${command}`,
  );
  const all = optionsOf(await entry.load());
  const options = names.map((name) =>
    must(
      all.find((option) => option.name === name),
      `--${name} of ${command}`,
    ),
  );
  return { title, options };
}

const linkTo = ({ title }: OptionGroup): string => `[${title}](#${title.toLowerCase().replaceAll(" ", "-")}-options)`;

const menuOf = ({ menu }: Entry): string => (menu === "debug" ? "debug " : "");

function optionTable(options: Options): string {
  const rows = options.map(({ name, short, value, doc }) => [
    code([short && `-${short},`, `--${name}`, value].filter(Boolean).join(" ")),
    prose(doc),
  ]);
  return rows.length === 0 ? "" : table(["Option", "Description"], rows);
}

async function section(entry: Entry, allGroups: readonly OptionGroup[]): Promise<string[]> {
  const command = await entry.load();
  const options = optionsOf(command).filter((option) => !option.isHidden);
  // Options are compared by identity, because one name, such as --node, has different meanings in different commands.
  const groups = allGroups.filter((group) => group.options.every((option) => options.includes(option)));
  const shared = new Set([...KUBECONFIG_OPTIONS, ...groups.flatMap((group) => group.options)]);
  const links = groups.map(linkTo);
  if (command.description.includes(DATASTORE_HELP)) links.unshift("[Datastore](#datastore)");
  return [
    `## ${menuOf(entry)}${entry.name}`,
    fence(
      "text",
      command.usage.map((line) => `bulrushctl ${menuOf(entry)}${line}`),
    ),
    ...command.description.filter((paragraph) => paragraph !== DATASTORE_HELP).map(prose),
    command.sample === undefined ? "" : fence("yaml", command.sample),
    optionTable(options.filter((option) => !shared.has(option))),
    links.length === 0 ? "" : `Shared options: ${links.join(", ")}.`,
    fence(
      "sh",
      command.examples.flatMap((example) => [`# ${example.description}`, example.command]),
    ),
  ];
}

export async function commandsPage(): Promise<Page> {
  const groups = await Promise.all(SHARED_OPTIONS.map(loadGroup));
  const index = COMMANDS.map((entry) => {
    const name = menuOf(entry) + entry.name;
    return [`[${code(name)}](#${name.replace(" ", "-")})`, prose(entry.summary)];
  });
  const blocks = [
    "# bulrushctl commands",
    "`bulrushctl COMMAND --help` prints the same text, with all of the command's options in one list. See [how to install it](../how-to/prerequisites.md#install-bulrushctl), and the [fields of its JSON output](../../packages/addons/ctl/README.md#json-output).",
    table(["Command", "Purpose"], index),
    "## Common options and exit codes",
    optionTable(KUBECONFIG_OPTIONS),
    "Unless a command states otherwise, the exit code is 0 on success, 1 for invalid or missing input, and 2 for an invalid command line.",
    "## Shared options",
    "Each command links to the groups that it accepts.",
    "### Datastore",
    prose(DATASTORE_HELP),
    ...groups.flatMap(({ title, options }) => [`### ${title} options`, optionTable(options)]),
    ...(await Promise.all(COMMANDS.map((entry) => section(entry, groups)))).flat(),
  ];
  return { source: "the help texts in packages/addons/ctl", blocks };
}
