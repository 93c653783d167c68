import { compareStrings, formatList, pluralize, printable, systemClock } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { FleetState } from "@bulrush/proto/admin";
import { queryAgent, SOCKET_OPTION } from "../agent/agent-client.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { ENFORCING_AGENT_PODS, type Installation, listPods } from "../cluster/installation.ts";
import { nodeOf } from "../cluster/pods.ts";
import { runInAgentPod } from "../cluster/run-on-node.ts";
import { inputError, usageError } from "../errors.ts";
import { ADMIN_OPTIONS, anyTypha, findTyphas } from "../fleet/admin-client.ts";
import { writeMessage } from "../output/wrap.ts";
import { addressesLocalHost, addressesLocalTypha } from "../standalone/find-host.ts";
import { withWriter } from "../store/with-writer.ts";
import { followNodes, pauseReports } from "./pause-nodes.ts";
import { writePauseSetting } from "./pause-setting.ts";

type Verb = "pause" | "resume";

const SELECTION = {
  hasPositionals: true,
  options: [
    { name: "local", doc: "Change only this host, through its agent's socket. Needs root, but no API server." },
    SOCKET_OPTION,
    ...ADMIN_OPTIONS,
  ],
} as const satisfies Partial<Command>;

export const pause: Command = {
  usage: ["pause [NODE...]", "pause --local [--socket PATH]"],
  description: [
    "Let all traffic pass that policy denies, on the named nodes or on all, until `bulrushctl resume`. New pods are not held. The checks of source addresses and tunnels stay, and the flow record shows what policy would deny.",
    "Sets `enforcementPaused` in the FelixConfiguration `default` or `node.NODE`. An agent that Typha does not reach is paused through its pod, which needs the permission `pods/exec`. On a standalone host, pauses that host.",
    "Exits with 1, and names them, if some nodes were not reached or override the pause.",
  ],
  ...SELECTION,
  examples: [
    { description: "Stop enforcing policy everywhere", command: "bulrushctl pause" },
    { description: "Find out whether policy causes a fault on one node", command: "bulrushctl pause node-1" },
  ],
  run: (args, io) => run("pause", args, io),
};

export const resume: Command = {
  usage: ["resume [NODE...]", "resume --local [--socket PATH]"],
  description: [
    "Enforce policy again on the named nodes or on all, and end the connections that it denies. Undoes `bulrushctl pause` in the FelixConfigurations and on the nodes.",
    "Exits with 1, and names them, if some nodes were not reached or stay paused. A single node cannot resume while the cluster is paused.",
  ],
  ...SELECTION,
  examples: [{ description: "Enforce policy everywhere", command: "bulrushctl resume" }],
  run: (args, io) => run("resume", args, io),
};

async function run(verb: Verb, args: Arguments, io: CommandIo): Promise<number> {
  const isLocal = args.has("local") || (!addressesLocalTypha(args) && (await addressesLocalHost(args, io)));
  if (!isLocal) return runInFleet(verb, args, io);
  if (args.positionals.length > 0) throw usageError("Node names require Typha, and this command addresses one host");
  const request = queryAgent(args, `/api/v1/${verb}`, "{}");
  await withProgress(io.err, systemClock({ keepAlive: false }), () => "Waiting for the agent", request);
  await io.out.write(`Enforcement is ${verb}d on this host\n`);
  return 0;
}

async function runInFleet(verb: Verb, args: Arguments, io: CommandIo): Promise<number> {
  const isPaused = verb === "pause";
  const named = [...new Set(args.positionals)];
  const typhas = await findTyphas(args, io);
  const { installation } = typhas;
  const typha = anyTypha(args, io, typhas);
  const readFleet = (): Promise<FleetState | undefined> =>
    typha.get<FleetState>("/api/v1/fleet/state").catch(() => undefined);
  // An unreachable Typha takes seconds to fail, which must not delay the write that needs no list of nodes.
  const listing = listAgentNodes(readFleet, installation);
  listing.catch(() => {});
  if (isPaused && named.length > 0) checkNames(named, (await listing).nodes);

  const overriding = await withWriter(io, (writer, signal) => writePauseSetting(writer, isPaused, named, signal));
  const { hasTypha, nodes: known } = await listing;
  const nodes = named.length > 0 ? named : known;
  if (nodes.length === 0) throw inputError("The setting is stored, but no agent was found that would follow it");
  let pending: ReadonlySet<string> = new Set(nodes);
  const clock = systemClock({ keepAlive: true });
  const following = followNodes(
    nodes.filter((node) => !overriding.includes(node)),
    isPaused,
    {
      clock,
      readFleet: hasTypha ? readFleet : () => Promise.resolve(undefined),
      switchNode: (node) => switchInPod(verb, node, installation),
      onPending: (each) => (pending = each),
    },
  );
  const progress = (): string => printable(`Waiting for ${formatList([...pending])}`);
  const failures = await withProgress(io.err, clock, progress, following);
  for (const node of overriding.filter((each) => nodes.includes(each)))
    failures.set(node, `FelixConfiguration node.${node} has enforcementPaused: false`);

  for (const [node, reason] of [...failures].sort(([a], [b]) => compareStrings(a, b)))
    await writeMessage(io.err, `${io.err.style("red", "error:")} ${printable(`${node} is not ${verb}d: ${reason}`)}`);
  if (failures.size > 0) await io.err.write(`See ${docsLink("how-to/troubleshooting.md#pause-enforcement")}\n`);
  const done = nodes.length - failures.size;
  await io.out.write(`Enforcement is ${verb}d on ${done} of ${pluralize(nodes.length, "node")}\n`);
  return failures.size === 0 ? 0 : 1;
}

/** Lists the nodes that run an agent or should. Typha knows the hosts outside the cluster, and the pods need no Typha. */
async function listAgentNodes(
  readFleet: () => Promise<FleetState | undefined>,
  installation: Installation | undefined,
): Promise<{ readonly hasTypha: boolean; readonly nodes: string[] }> {
  const [fleet, pods = []] = await Promise.all([
    readFleet(),
    installation && listPods(installation, ENFORCING_AGENT_PODS),
  ]);
  const nodes = new Set([...(fleet?.nodes ?? []), ...pauseReports(fleet).keys(), ...pods.map(nodeOf)]);
  return { hasTypha: fleet !== undefined, nodes: [...nodes].sort() };
}

function checkNames(named: readonly string[], known: readonly string[]): void {
  const unknown = named.filter((node) => !known.includes(node));
  if (unknown.length > 0)
    throw inputError(printable(`No agent is known on ${formatList(unknown)}. Check the names with kubectl get nodes`));
}

async function switchInPod(verb: Verb, node: string, installation: Installation | undefined): Promise<void> {
  if (installation === undefined)
    throw inputError(`Its agent has not reported the change. Run bulrushctl ${verb} --local on that host`);
  let errors = "";
  const exitCode = await runInAgentPod(installation, node, [verb, "--local"], (stream, text) => {
    if (stream === "stderr") errors += text;
    return Promise.resolve();
  });
  if (exitCode === 0) return;
  const cause = /^error: (.*)/m.exec(errors)?.[1];
  throw inputError(cause ?? `bulrushctl ${verb} --local exited with ${exitCode} in the agent's pod`);
}
