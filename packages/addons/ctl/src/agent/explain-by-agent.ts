import { type FlowText, qualifiedEnd } from "@bulrush/verdict";
import type { Arguments } from "../cli/command.ts";
import { usageError } from "../errors.ts";
import type { SourcedVerdict } from "../flow/find-source.ts";
import { queryAgent } from "./agent-client.ts";

/**
 * Requests a flow's verdict from the local agent, which evaluates the policy that it has received.
 *
 * @throws CtlError CTL_USAGE for conflicting options, or CTL_INPUT with the agent's error message.
 */
export function explainByAgent(args: Arguments, text: FlowText): Promise<SourcedVerdict> {
  const conflicting = ["file", "live", "flows"].find((name) => args.has(name));
  if (conflicting !== undefined)
    throw usageError(`--agent cannot be used with ${conflicting === "file" ? "-f" : `--${conflicting}`}`);
  // The agent's namespaces are not known here, so TYPE/NAME needs -n.
  const namespace = args.get("namespace");
  const qualify = (end: unknown): unknown =>
    namespace ? qualifiedEnd(end, namespace, (name) => name === namespace) : end;
  const fields = Object.entries({ ...text, from: qualify(text.from), to: qualify(text.to) }).filter(
    (entry): entry is [string, string] => typeof entry[1] === "string",
  );
  return queryAgent<SourcedVerdict>(args, `/api/v1/explain?${new URLSearchParams(fields).toString()}`);
}
