import { StringDecoder } from "node:string_decoder";
import { execInPod } from "@bulrush/kube/pod-streams";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { CtlError, inputError, usageError } from "../errors.ts";
import { request } from "./connection.ts";
import { AGENT_PODS, findInstallation, type Installation, listPods } from "./installation.ts";
import { checkNodeName, isRunning, podName, unreadyReason } from "./pods.ts";

/** Time for a command in an agent's pod, after which it fails. */
const TIMEOUT_MS = 120_000;

/** Runs a parsed command in the agent pod that --node selects. Relays its output and returns its exit code. */
export async function runOnNode(
  path: readonly string[],
  command: Command,
  args: Arguments,
  io: CommandIo,
): Promise<number> {
  if (args.all("node").length > 1) throw usageError("--node can be set only once");
  const options = command.options.flatMap((option) => {
    if (option.value !== undefined) return args.all(option.name).map((value) => `--${option.name}=${value}`);
    return args.has(option.name) ? [`--${option.name}`] : [];
  });
  const argv = [...path, ...(command.nodeArguments ?? []), ...options, "--", ...args.positionals];
  const node = args.required("node");
  return runInAgentPod(await findInstallation(args, io), node, argv, (stream, text) =>
    (stream === "stdout" ? io.out : io.err).write(text),
  );
}

/**
 * Runs `bulrushctl ARGV` in a node's agent pod and returns its exit code.
 *
 * @throws CtlError CTL_INPUT if the node has no running agent or the user may not exec in its pod.
 */
export async function runInAgentPod(
  installation: Installation,
  node: string,
  argv: readonly string[],
  onOutput: (stream: "stdout" | "stderr", text: string) => Promise<void>,
): Promise<number> {
  checkNodeName(node);
  const { transport, namespace } = installation;
  const pods = await listPods(installation, AGENT_PODS, node);
  const running = pods.filter(isRunning);
  const pod = running.find(({ metadata }) => metadata?.deletionTimestamp === undefined) ?? running[0];
  if (pod === undefined)
    throw inputError(
      pods[0] === undefined
        ? `Namespace ${namespace} has no agent pod on node ${node}. Check the name with kubectl get nodes.`
        : `The agent on node ${node} is not running: ${unreadyReason(pods[0])}`,
    );
  const decoders = { stdout: new StringDecoder(), stderr: new StringDecoder() };
  const exitCode = execInPod(transport, {
    namespace,
    name: podName(pod),
    container: "bulrush-agent",
    command: ["bulrushctl", ...argv],
    timeoutMs: TIMEOUT_MS,
    onOutput: (stream, data) => onOutput(stream, decoders[stream].write(data)),
  });
  return request(`run bulrushctl in pod ${namespace}/${podName(pod)}`, exitCode).catch((error: Error) => {
    throw error.cause instanceof CtlError ? error.cause : error;
  });
}
