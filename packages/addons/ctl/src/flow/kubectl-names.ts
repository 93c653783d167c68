import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";

/** Returns the namespace of the ends that name none: -n or, with --live, that of the kubeconfig's context. */
export async function namespaceOfEnds(args: Arguments, io: CommandIo): Promise<string | undefined> {
  const namespace = args.has("live") ? await selectedNamespace(args, io) : "default";
  return args.get("namespace") ?? (namespace === "default" ? undefined : namespace);
}
