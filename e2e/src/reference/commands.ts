import { COMMANDS, KUBECONFIG_OPTIONS, optionsOf } from "@bulrush/ctl/testing";
import { code, fence, type Page, prose, table } from "./page.ts";

type Entry = (typeof COMMANDS)[number];

const menuOf = ({ menu }: Entry): string => (menu === "debug" ? "debug " : "");

function optionTable(options: typeof KUBECONFIG_OPTIONS): string {
  const rows = options.map(({ name, short, value, doc }) => [
    code([short && `-${short},`, `--${name}`, value].filter(Boolean).join(" ")),
    prose(doc),
  ]);
  return rows.length === 0 ? "" : table(["Option", "Description"], rows);
}

async function section(entry: Entry): Promise<string[]> {
  const command = await entry.load();
  return [
    `## ${menuOf(entry)}${entry.name}`,
    fence(
      "text",
      command.usage.map((line) => `bulrushctl ${menuOf(entry)}${line}`),
    ),
    ...command.description.map(prose),
    command.sample === undefined ? "" : fence("yaml", command.sample),
    optionTable(optionsOf(command).filter((option) => !option.isHidden && !KUBECONFIG_OPTIONS.includes(option))),
    fence(
      "sh",
      command.examples.flatMap((example) => [`# ${example.description}`, example.command]),
    ),
  ];
}

export async function commandsPage(): Promise<Page> {
  const index = COMMANDS.map((entry) => {
    const name = menuOf(entry) + entry.name;
    return [`[${code(name)}](#${name.replace(" ", "-")})`, prose(entry.summary)];
  });
  const blocks = [
    "# bulrushctl commands",
    "`bulrushctl COMMAND --help` prints the same text. See [how to install it](../how-to/prerequisites.md#install-bulrushctl), and the [fields of its JSON output](../../packages/addons/ctl/README.md#json-output).",
    table(["Command", "Purpose"], index),
    "## Common options and exit codes",
    optionTable(KUBECONFIG_OPTIONS),
    "Unless a command states otherwise, the exit code is 0 on success, 1 for invalid or missing input, and 2 for an invalid command line.",
    ...(await Promise.all(COMMANDS.map(section))).flat(),
  ];
  return { source: "the help texts in packages/addons/ctl", blocks };
}
