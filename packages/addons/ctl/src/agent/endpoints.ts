import { printable } from "@bulrush/base";
import type { EndpointReport, HostReport } from "@bulrush/dataplane";
import { degradedIdentitySummary, problemText } from "@bulrush/proto";
import { namespaceOption } from "../cli/cluster-options.ts";
import type { Command } from "../cli/command.ts";
import type { Output } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { queryAgent, SOCKET_OPTION } from "./agent-client.ts";

export const endpoints: Command = withOutputFormat({
  usage: ["endpoints [NAME...] [-n NAMESPACE] [--node NAME | --socket PATH] [-o FORMAT]"],
  description: [
    "List the local agent's pods and host endpoints with their interface, addresses, status and policies in evaluation order. A pod is down if its interface is missing, down or not yet configured. A host endpoint is down if its interface is down, and in error if it matches no interface. The first line shows the dataplane state: in-sync when the kernel is up to date, or retrying after a failed write.",
    "Protection problems are listed first, each with its remedy. A pod on which policy cannot be enforced is marked unprotected, and one whose traffic the agent drops for a reason other than policy is marked blocked. Pods with a degraded identity share one line; name a pod or use -o json to see each.",
    "This command shows the state that the node has received; `explain --live` uses the datastore instead. NAME is namespace/pod or the name of a host endpoint. Exits with 1 if the node has no such endpoint.",
  ],
  hasPositionals: true,
  options: [
    namespaceOption("List only this namespace's pods. NAME can then be a pod's name alone."),
    { name: "all-namespaces", short: "A", doc: "List all endpoints. This is the default." },
    SOCKET_OPTION,
  ],
  formats: ["text", "json", "yaml"],
  examples: [
    { description: "Show the policies that apply to a pod", command: "bulrushctl debug endpoints shop/web" },
    {
      description: "List the endpoints that are not up",
      command: "bulrushctl debug endpoints -o json | jq '.endpoints[] | select(.status != \"up\")'",
    },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    const report = await queryAgent<HostReport>(args, "/api/v1/endpoints");
    const prefix = args.has("namespace") && !args.has("all-namespaces") ? `${args.get("namespace")}/` : "";
    const positionals = args.positionals.map((name) => (name.startsWith(prefix) ? name : prefix + name));
    const isSelected = (name: string): boolean =>
      positionals.length === 0 ? name.startsWith(prefix) : positionals.includes(name);
    const notices = report.notices?.filter(({ subject }) => isSelected(subject)) ?? [];
    for (const name of positionals)
      if (
        !report.endpoints.some((endpoint) => endpoint.name === name) &&
        !notices.some(({ subject }) => subject === name)
      )
        throw inputError(`The local agent has no endpoint "${name}" (agent is ${report.phase}: ${report.reason})`);
    const shown = report.endpoints.filter(({ name }) => isSelected(name));
    if (format !== "text")
      await printValue(io.out, format, { ...report, ...(report.notices && { notices }), endpoints: shown });
    else {
      await io.out.write(`${printable(`${report.phase}: ${report.reason}`)}\n`);
      for (const problem of [...report.problems, ...notices.filter(({ kind }) => kind !== "DegradedIdentity")])
        await io.out.write(`${io.out.style("red", problemText(problem))}\n`);
      for (const summary of degradedIdentitySummary(notices))
        await io.out.write(`${io.out.style("yellow", problemText(summary))}\n`);
      for (const endpoint of shown) await io.out.write(`\n${endpointText(endpoint, io.out)}\n`);
      if (shown.length === 0) await io.out.write("No endpoints found.\n");
    }
    return 0;
  },
});

function endpointText(endpoint: EndpointReport, out: Output): string {
  const { addresses, interfaceName, kind, name, status } = endpoint;
  const interfaceLabel = interfaceName === "" ? "by address" : interfaceName;
  const head = [kind === "host" ? `host endpoint ${name}` : name, interfaceLabel, ...addresses]
    .map(printable)
    .join("  ");
  return [
    `${out.style("bold", head)}  ${statusText(status, out)}`,
    ...(["ingress", "egress"] as const).map((direction) => `  ${direction}: ${formatPolicyChain(endpoint, direction)}`),
  ].join("\n");
}

function statusText(status: string | undefined, out: Output): string {
  if (status === undefined) return out.style("yellow", "not reported yet");
  return out.style(status === "up" ? "green" : "red", printable(status));
}

/** Formats an endpoint's tiers and policies for one direction, followed by the handling of unmatched traffic. */
function formatPolicyChain({ tiers, profiles }: EndpointReport, direction: "ingress" | "egress"): string {
  const used = tiers.filter((tier) => tier[direction].length > 0);
  const enforced = used.filter((tier) => tier[direction].some((policy) => !policy.startsWith("Staged")));
  const parts = used.map((tier) => {
    const { end, name, stage } = tier;
    const hasDefault = enforced.includes(tier) && stage !== "untracked" && stage !== "pre-dnat";
    const ending = hasDefault ? `, then ${end === "Pass" ? "passes" : "denies"}` : "";
    return `${stage === "normal" ? "" : `${stage} `}tier ${name} (${tier[direction].join(", ")}${ending})`;
  });
  const denies = enforced.some(({ end, stage }) => stage === "normal" && end === "Deny");
  const rest = profiles.length === 0 ? "no profile: unmatched traffic is denied" : `profiles ${profiles.join(", ")}`;
  const all = denies ? parts : [...(parts.length === 0 ? ["no policy"] : parts), rest];
  return printable(all.join("; "));
}
