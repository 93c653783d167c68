import type { Command } from "../cli/command.ts";
import { outputFormat, outputOption, printValue } from "../output/format.ts";
import { VERSION } from "../version.ts";

const FORMATS = ["text", "json", "yaml"] as const;

export const version: Command = {
  usage: ["version [-o FORMAT]"],
  description: ["Print the version of bulrushctl. `status` shows the versions of Typha and the agents."],
  options: [{ name: "client", doc: "Has no effect.", isHidden: true }, outputOption(FORMATS, "text")],
  examples: [{ description: "Print the version", command: "bulrushctl version" }],
  async run(args, io) {
    const format = outputFormat(args, FORMATS, "text");
    await (format === "text" ? io.out.write(`${VERSION}\n`) : printValue(io.out, format, { version: VERSION }));
    return 0;
  },
};
