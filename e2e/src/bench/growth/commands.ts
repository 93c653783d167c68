/**
 * The measured commands of bulrushctl: those whose work can grow with the manifests. The others read the flow record,
 * which `bench -- manager` measures, or need a Kubernetes cluster.
 */
import type { Input } from "./input.ts";
import { LOCAL_NODE, NAMESPACE, podAddress } from "./resources.ts";

export interface MeasuredCommand {
  readonly args: (input: Input) => string[];
  /** Whether it talks to Typha or the agent. */
  readonly needsDaemons?: true;
  /** A command that runs first, and is not measured. */
  readonly before?: (input: Input) => string[];
  /** Whether it exits with 1, because it finds a difference, or nodes without an agent. */
  readonly hasFinding?: true;
}

export const ADMIN_PORT = 5476;
export const SYNC_PORT = 5473;

export function agentSocket({ directory }: Input): string {
  return `${directory}/agent.sock`;
}

const TO = ["--to", `${NAMESPACE}/p0`];
const FLOW = ["--from", podAddress(1), ...TO, "--port", "80"];
const ADMIN = ["--admin", `http://127.0.0.1:${ADMIN_PORT}`];
const HOST = ["--hostname", LOCAL_NODE];

function onManifests(command: string, ...options: string[]): MeasuredCommand {
  return { args: ({ manifests }) => [...command.split(" "), "-f", manifests, ...options] };
}

function onAgent(...command: string[]): MeasuredCommand {
  return { args: (input) => [...command, "--socket", agentSocket(input)], needsDaemons: true };
}

const applyAddition = ({ addition }: Input): string[] => ["apply", "-f", addition];
const applyUnconfirmed = (input: Input): string[] => [...applyAddition(input), "--confirm-within", "1h"];

/** In the order in which they run. Those that write to the datastore come last, and leave it as it was. */
export const COMMANDS: Readonly<Record<string, MeasuredCommand>> = {
  status: { args: () => ["status", ...ADMIN], needsDaemons: true, hasFinding: true },
  wait: { args: ({ manifests }) => ["wait", "-f", manifests, "--nodes", LOCAL_NODE, ...ADMIN], needsDaemons: true },
  limits: { args: () => ["limits", ...ADMIN], needsDaemons: true },
  watch: {
    args: () => ["debug", "watch", "--syncer", "felix", "--once", "--addr", `127.0.0.1:${SYNC_PORT}`],
    needsDaemons: true,
  },
  "explain-agent": onAgent("explain", "--agent", ...FLOW),
  endpoints: onAgent("debug", "endpoints"),
  drift: onAgent("debug", "drift"),
  counters: { args: () => ["debug", "counters", "--all"], needsDaemons: true },
  validate: onManifests("validate"),
  explain: onManifests("explain", ...FLOW),
  test: { args: ({ manifests, tests }) => ["test", tests, "-f", manifests] },
  diff: { args: ({ manifests, change }) => ["diff", "--against", manifests, "-f", change], hasFinding: true },
  connectivity: onManifests("connectivity", ...TO),
  rules: onManifests("rules"),
  convert: onManifests("debug convert"),
  calc: onManifests("debug calc", ...HOST),
  render: onManifests("debug render", ...HOST),
  get: { args: () => ["get", "all", "-A", "-o", "json"] },
  rollback: { before: applyUnconfirmed, args: ({ addition }) => ["rollback", "-f", addition] },
  apply: { args: applyAddition },
  confirm: {
    before: (input) => [...applyUnconfirmed(input), "--force-conflicts"],
    args: ({ addition }) => ["confirm", "-f", addition],
  },
  delete: { before: applyAddition, args: ({ addition }) => ["delete", "-f", addition] },
};
