import { script } from "@bomb.sh/tab";
import { usageError } from "../errors.ts";
import type { Command } from "./command.ts";
import { PROGRAM } from "./program.ts";
import { SHELLS } from "./suggest.ts";

export const completion: Command = {
  usage: [`completion ${SHELLS.join("|")}`],
  description: [
    "Print a script that completes commands, options, output formats and file names. As for kubectl, the Bash script requires the bash-completion package.",
  ],
  hasPositionals: true,
  options: [],
  examples: [
    { description: "Enable completion in Bash or Zsh", command: "source <(bulrushctl completion bash)" },
    { description: "Enable completion in fish", command: "bulrushctl completion fish | source" },
  ],
  async run({ positionals: [shell = ""] }, io) {
    if (!SHELLS.includes(shell)) throw usageError(`Specify a shell: ${SHELLS.join(", ")}`);
    script(shell, PROGRAM, PROGRAM);
    // The library's Bash script does not fall back to file names.
    if (shell === "bash") await io.out.write(`compopt -o default ${PROGRAM}\n`);
    return 0;
  },
};
