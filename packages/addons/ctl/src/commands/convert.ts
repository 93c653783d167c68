import type { Command } from "../cli/command.ts";
import { FILE_OPTION, readManifestPaths, requiredPaths } from "../input/manifests.ts";
import { printItems, withOutputFormat } from "../output/format.ts";

export const convert: Command = withOutputFormat({
  usage: ["convert -f PATH [-o FORMAT]"],
  description: [
    "Convert manifests to the v1 key-value pairs that Typha sends to agents, sorted by key. An invalid resource is reported on standard error, its fail-closed fallback is printed, and the exit code is 1.",
    "FELIX_INTERFACEPREFIX sets the prefix of pod interface names, as it does for Typha. Default: cali.",
  ],
  options: [FILE_OPTION],
  formats: ["ndjson", "json", "yaml"],
  examples: [
    { description: "Show the internal form of a policy", command: "bulrushctl debug convert -f policy.yaml -o yaml" },
    {
      description: "Pipe the result into the calculation graph",
      command: "bulrushctl debug convert -f cluster/ | bulrushctl debug calc --stream --hostname node-1",
    },
  ],
  async run(args, io, format) {
    const { updates } = await readManifestPaths(requiredPaths(args), io);
    const pairs = updates.map(({ path, value }) => ({ key: path, value: value ?? null }));
    await printItems(io.out, format, pairs);
    return 0;
  },
});
