/** Starts Typha on a directory of manifests, and the agent of one node as its client. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { convertResources } from "@bulrush/convert";
import type { WorkloadEndpoint } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { LAUNCHERS } from "../../harness/launcher.ts";
import type { Env, Program } from "../../harness/program.ts";
import { ADMIN_PORT, agentSocket, SYNC_PORT } from "./commands.ts";
import type { Input } from "./input.ts";
import { LOCAL_NODE } from "./resources.ts";

const HEALTH_PORTS = { "bulrush-typha": 9098, "bulrush-agent": 9099 } as const;

/** Where a measured program runs. */
export interface Place {
  readonly input: Input;
  readonly bundle: string;
  readonly namespace: NetNamespace;
}

export function datastoreEnv({ manifests }: Input): Env {
  return { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: manifests };
}

/** Resolves when Typha is ready. */
export function startTypha(place: Place): Promise<Program> {
  return start("bulrush-typha", place, {
    ...datastoreEnv(place.input),
    TYPHA_SERVERPORT: String(SYNC_PORT),
    TYPHA_ADMINPORT: String(ADMIN_PORT),
    TYPHA_HEALTHENABLED: "true",
    TYPHA_HEALTHPORT: String(HEALTH_PORTS["bulrush-typha"]),
  });
}

/** Resolves when the agent is ready, which means that the kernel has the rules of all local pods. */
export function startAgent(place: Place): Promise<Program> {
  const { input } = place;
  addPodInterfaces(place);
  return start("bulrush-agent", place, {
    FELIX_TYPHAADDR: `127.0.0.1:${SYNC_PORT}`,
    FELIX_FELIXHOSTNAME: LOCAL_NODE,
    FELIX_HEALTHENABLED: "true",
    FELIX_MTUFILE: "none",
    FELIX_STATEDIR: join(input.directory, "state"),
    FELIX_ADMINSOCKETPATH: agentSocket(input),
    FELIX_ENDPOINTSTATUSPATHPREFIX: join(input.directory, "status"),
  });
}

async function start(name: keyof typeof HEALTH_PORTS, { input, bundle, namespace }: Place, env: Env): Promise<Program> {
  const program = LAUNCHERS[name]({ bundle, namespace, env, logFile: join(input.directory, `${name}.log`) });
  const isReady = async (): Promise<boolean> =>
    (await getInside(namespace, HEALTH_PORTS[name], "/readiness")).status < 300;
  await waitFor(`${name} is ready`, isReady, { timeoutMs: 600_000, intervalMs: 250, ...program.whileRunning });
  return program;
}

/** Creates the veth and route of each local pod, as a CNI plugin would. */
function addPodInterfaces({ input, namespace }: Place): void {
  const pods = input.resources.filter(
    ({ kind, spec }) => kind === "Pod" && (spec as { nodeName: string }).nodeName === LOCAL_NODE,
  );
  const endpoints = convertResources(pods).updates.filter(({ key }) => key.type === "WorkloadEndpoint");
  const commands = endpoints.flatMap(({ value }, i) => {
    const { name, ipv4_nets } = value as WorkloadEndpoint;
    return [
      `link add ${name} up type veth peer name pod${i}`,
      `link set pod${i} up`,
      ...(ipv4_nets ?? []).map((net) => `route add ${net} dev ${name}`),
    ];
  });
  namespace.run(() => execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") }));
}
