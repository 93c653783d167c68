import { programVersion } from "@bulrush/base/version";
import type { Command } from "../cli/command.ts";
import { printValue, withOutputFormat } from "../output/format.ts";

export const version: Command = withOutputFormat({
  usage: ["version [-o FORMAT]"],
  description: ["Print the version of bulrushctl. `status` shows the versions of Typha and the agents."],
  options: [{ name: "client", doc: "Has no effect.", isHidden: true }],
  formats: ["text", "json", "yaml"],
  examples: [{ description: "Print the version", command: "bulrushctl version" }],
  async run(_args, io, format) {
    if (format === "text") await io.out.write(`${programVersion()}\n`);
    else await printValue(io.out, format, { version: programVersion() });
    return 0;
  },
});
