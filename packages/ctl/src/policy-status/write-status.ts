import { messageOf, printable, putRecent, sleep, systemClock } from "@bulrush/base";
import {
  CALICO_CRD_V1,
  CALICO_V3,
  isCalicoKind,
  isClusterKind,
  KIND_BY_KEY,
  POLICY_KINDS,
  type PolicyKind,
} from "@bulrush/model";
import { serviceServers, sliceFeed, tlsFromParameters } from "@bulrush/sync-client";
import { INSTALLATION_OPTION } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { kubernetesSettings, openKube } from "../cluster/connection.ts";
import { readToken, tokenFileOf } from "../fleet/admin-token.ts";
import { TLS_OPTIONS, tlsParameters } from "../cli/tls-options.ts";
import { whileElected } from "./lease.ts";
import { type PolicySource, watchPolicies } from "./policy-objects.ts";
import { StatusWriter, TICK_MS } from "./status-writer.ts";
import { typhaObserver } from "./typha-observer.ts";

const LEASE = "bulrush-status";
const SERVICE = "calico-typha";
/** Above the writer's own limit, so that its writes never delay the renewal of the Lease. */
const REQUESTS_PER_SECOND = 200;
const LOG_INTERVAL_MS = 60_000;

export const writeStatus: Command = {
  usage: ["write-status --bulrush-namespace NAMESPACE [--annotate]"],
  description: [
    `Write whether each policy is enforced to its conditions or Events, while holding the Lease ${LEASE}. Runs until it is stopped. The Deployment bulrush-status runs this command.`,
  ],
  options: [
    INSTALLATION_OPTION,
    { name: "annotate", doc: "Write the status of a Kubernetes NetworkPolicy to an annotation instead of an Event." },
    { name: "token-file", value: "FILE", doc: "Bearer token for Typha. Default: BULRUSH_ADMIN_TOKEN_FILE." },
    ...TLS_OPTIONS,
  ],
  examples: [{ description: "Run in the cluster", command: "bulrushctl write-status --bulrush-namespace kube-system" }],
  run,
};

async function run(args: Arguments, io: CommandIo): Promise<number> {
  const namespace = args.required(INSTALLATION_OPTION.name);
  const [clock, kube, tokenFile] = [systemClock({ keepAlive: true }), kubernetesSettings(io), tokenFileOf(args, io)];
  const tls = tlsFromParameters(tlsParameters(args, io));
  const transport = await openKube({ ...kube, qps: REQUESTS_PER_SECOND });
  const log = (line: string): void =>
    void io.err.write(`${new Date().toISOString()} ${printable(line)}\n`).then(() => io.err.flush());
  const loggedAtMs = new Map<string, number>();
  const warn = (error: unknown): void => {
    const message = messageOf(error);
    if (clock.monotonicMs() - (loggedAtMs.get(message) ?? -LOG_INTERVAL_MS) < LOG_INTERVAL_MS) return;
    putRecent(loggedAtMs, message, clock.monotonicMs(), 1000);
    log(`warning: ${message}`);
  };
  const feed = sliceFeed({ kube, namespace, serviceName: SERVICE, clock });
  const servers = serviceServers({ feed, serviceName: SERVICE, portName: SERVICE, clock, random: Math.random });
  const token = async (): Promise<string> => (tokenFile === undefined ? "" : readToken(tokenFile));
  const lead = async (signal: AbortSignal): Promise<void> => {
    log(`Acquired Lease ${namespace}/${LEASE}`);
    const writer = new StatusWriter({ clock, warn, observe: typhaObserver({ servers, tls, token, clock, warn }) });
    for (const source of policySources(kube.apiGroup, args.has("annotate")))
      void watchPolicies({ transport, clock, signal, warn }, source, writer);
    while (!signal.aborted) await Promise.all([writer.tick(), sleep(clock, TICK_MS)]);
    log(`No longer holding Lease ${namespace}/${LEASE}`);
  };
  process.on("SIGHUP", () => log("Ignoring SIGHUP: the status writer has no settings to reload"));
  const stopping = new AbortController();
  for (const name of ["SIGTERM", "SIGINT"]) process.once(name, () => stopping.abort());
  const lease = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${LEASE}`;
  await whileElected({ transport, clock, signal: stopping.signal, warn }, lease, (term) => void lead(term));
  servers.close();
  feed.close();
  return 0;
}

function policySources(calicoGroup: string | undefined, annotates: boolean): PolicySource[] {
  const kinds = (Object.keys(POLICY_KINDS) as PolicyKind[]).filter((kind) => !POLICY_KINDS[kind].staged);
  return kinds.map((kind) => {
    if (isCalicoKind(kind))
      return { kind, apiVersions: calicoGroup ? [calicoGroup] : [CALICO_CRD_V1, CALICO_V3], target: "event" };
    const { apiVersion, apiVersions = [apiVersion] } = KIND_BY_KEY[kind];
    return { kind, apiVersions, target: isClusterKind(kind) ? "condition" : annotates ? "annotation" : "event" };
  });
}
