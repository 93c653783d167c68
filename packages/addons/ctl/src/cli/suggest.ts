import { KUBECONFIG_OPTIONS, optionsOf } from "./cluster-options.ts";
import type { CommandEntry } from "./command.ts";
import { splitCommand } from "./split-command.ts";

export const SHELLS: readonly string[] = ["bash", "zsh", "fish"];
export const DEBUG_SUMMARY = "Inspect a node, or the stages between a policy and its kernel rules";

/** Cobra's shell completion directives, which end every response. */
const ALLOW_FILES = ":0\n";
const NO_FILES = ":4\n";

/**
 * Handles a completion script's request. `words` are the arguments up to the cursor; the last one may be empty.
 * Returns one `VALUE<tab>DESCRIPTION` line per suggestion, and a directive.
 */
export async function suggest(words: readonly string[], entries: readonly CommandEntry[]): Promise<string> {
  const [current = "", previous] = words.toReversed();
  const name = splitCommand(words.slice(0, -1)).path.at(-1);
  const entry = entries.find((candidate) => candidate.name === name);
  const options = entry === undefined ? KUBECONFIG_OPTIONS : optionsOf(await entry.load());
  const offer = (suggestions: readonly (readonly [value: string, description?: string])[]): string =>
    suggestions
      .filter(([value]) => value.startsWith(current))
      .map(([value, description = ""]) => `${value}\t${description.split(/\.(?: |$)/)[0]}\n`)
      .join("") + NO_FILES;

  const pending = options.find((option) => previous === `--${option.name}` || previous === `-${option.short}`);
  if (pending?.value !== undefined)
    return /PATH|FILE|DIR/.test(pending.value) ? ALLOW_FILES : offer(pending.choices?.map((choice) => [choice]) ?? []);
  if (current.startsWith("-"))
    return offer(options.filter(({ isHidden }) => !isHidden).map((option) => [`--${option.name}`, option.doc]));
  const commandsOf = (menu: CommandEntry["menu"]) =>
    entries.filter((each) => each.menu === menu).map((each) => [each.name, each.summary] as const);
  if (name === "debug") return offer(commandsOf("debug"));
  if (name === undefined || name === "help") return offer([...commandsOf("main"), ["debug", DEBUG_SUMMARY]]);
  return name === "completion" ? offer(SHELLS.map((shell) => [shell])) : ALLOW_FILES;
}
