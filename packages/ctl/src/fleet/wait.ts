import { pushAll, sleep, systemClock } from "@bulrush/base";
import { isPendingEndpoint, objectName, plainValue, type Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type {
  ClientsView,
  CompareResponse,
  ComparedKV,
  CompareRequest,
  FleetView,
  NodesView,
} from "@bulrush/proto/admin";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { CONTEXT_NAMESPACE_OPTION, FILE_OPTION, readManifests } from "../input/manifests.ts";
import { ADMIN_OPTIONS, type AdminClient, adminClients } from "./admin-client.ts";
import { rolloutStatus, type TyphaState } from "./rollout-status.ts";

/**
 * Maximum numbers of keys and characters in one request to the compare endpoint of Typha's admin API. The limits keep
 * requests within what the API accepts.
 */
const MAX_COMPARED = 10_000;
const MAX_REQUEST_CHARACTERS = 4_000_000;
const POLL_MS = 250;
const DEFAULT_TIMEOUT_SECS = 300;
const PROGRESS_MS = 10_000;
/** How long `bulrushctl wait` tolerates an unreachable Typha, for example while a replica is replaced. */
const UNREACHABLE_MS = 10_000;
/** Key prefix of unconverted resources, whose values include fields that the datastore adds. */
const STORED_RESOURCES = "/calico/resources/";
/** Server-managed metadata fields, which are ignored when comparing a manifest with Typha's copy. */
const STORE_METADATA: ReadonlySet<string> = new Set([
  "uid",
  "resourceVersion",
  "generation",
  "creationTimestamp",
  "deletionTimestamp",
  "deletionGracePeriodSeconds",
  "managedFields",
  "selfLink",
]);

export const wait: Command = {
  usage: ["wait -f PATH [--admin URL]... [--nodes N1,N2] [--timeout SECS]"],
  description: [
    "Wait until every Typha has the manifests, every Node that should run an agent has a connected one, and every agent has applied the manifests and reports no protection problem. A policy in the manifests does not count as applied where it has failed closed. On timeout, exits with 1 and names the nodes, problems and remedies.",
    "Typha's AgentNodeSelector setting selects the Nodes that should run an agent: by default all but Windows nodes. A host without a Node resource counts only while it is connected or if --nodes names it.",
    "Policies, network sets, pods and endpoints must match the manifests exactly. Resources that agents receive unconverted (nodes, Services and profile resources) must contain every manifest field except `status`, and may contain additional fields.",
  ],
  options: [
    FILE_OPTION,
    CONTEXT_NAMESPACE_OPTION,
    ...ADMIN_OPTIONS,
    {
      name: "nodes",
      value: "N1,N2",
      doc: "Wait for these nodes only. Default: every Node that should run an agent, and every connected agent.",
    },
    { name: "timeout", value: "SECS", doc: `Seconds to wait. Default: ${DEFAULT_TIMEOUT_SECS}.` },
  ],
  examples: [
    {
      description: "Wait for a rollout in a pipeline",
      command: "kubectl apply -f policy.yaml && bulrushctl wait -f policy.yaml",
    },
  ],
  run: runWait,
};

async function runWait(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = 1000 * parseSeconds(args.get("timeout") ?? String(DEFAULT_TIMEOUT_SECS));
  const { updates } = await readManifests(args, io, "wait for");
  // A Pod manifest has no address, so its endpoint stops matching as soon as the pod starts.
  const kvs = updates.filter((update) => !isPendingEndpoint(update)).map(toCompared);
  const policies = new Set(updates.flatMap(({ key }) => (key.type === "Policy" ? objectName(key) : [])));
  const nodes = args
    .all("nodes")
    .flatMap((text) => text.split(","))
    .filter((name) => name !== "");
  let admins = await adminClients(args, io);
  if (!args.has("admin") && nodes.length === 0) await refuseHiddenReplicas(admins);
  const clock = systemClock({ keepAlive: true });
  const matchedSequences: MatchedSequences = new Map();
  const startMs = clock.monotonicMs();
  let [reachedMs, progressMs] = [startMs, startMs];
  for (; ; await sleep(clock, POLL_MS)) {
    const typhas = await Promise.all(admins.map((admin) => fetchTyphaState(admin, kvs, matchedSequences))).catch(
      (error: unknown) => {
        if (clock.monotonicMs() >= Math.min(startMs + timeoutMs, reachedMs + UNREACHABLE_MS)) throw error;
        return undefined;
      },
    );
    if (typhas === undefined) {
      admins = await adminClients(args, io).catch(() => admins);
      continue;
    }
    reachedMs = clock.monotonicMs();
    const { blockers, summary, warnings } = rolloutStatus(typhas, nodes, policies);
    if (blockers.length === 0) {
      for (const warning of warnings) await io.err.write(`warning: ${warning}\n`);
      await io.out.write(`${kvs.length} keys are applied on ${summary}\n`);
      return 0;
    }
    if (reachedMs >= startMs + timeoutMs) {
      const lines = blockers.map((line) => `  ${line}\n`).join("");
      await io.err.write(`${io.err.style("red", "error:")} Timed out after ${timeoutMs / 1000} s:\n${lines}`);
      return 1;
    }
    if (reachedMs < progressMs + PROGRESS_MS) continue;
    progressMs = reachedMs;
    await io.err.write(`Waiting: ${blockers[0]}\n`);
    await io.err.flush();
    // The missing agents may be connected to a replica that has started since.
    admins = await adminClients(args, io).catch(() => admins);
  }
}

/** Throws CTL_INPUT if only this host's Typha was found and it has other replicas, whose caches it cannot compare. */
async function refuseHiddenReplicas([admin]: readonly AdminClient[]): Promise<void> {
  if (admin === undefined || !URL.canParse(admin.url)) return;
  // The caller retries a Typha that is starting, and the agents of other replicas still count as missing.
  const fleet = await admin.get<FleetView>("/api/v1/fleet").catch(() => undefined);
  if (fleet !== undefined && fleet.typhas.length > 1)
    throw inputError(
      `${admin.url} is one of ${fleet.typhas.length} Typhas, and wait must query all of them. Run it with a kubeconfig, or set --admin for each replica.`,
    );
}

function toCompared({ path, value }: Update): ComparedKV {
  if (value === undefined) return { path, hash: null };
  if (path.startsWith(STORED_RESOURCES)) return { path, includes: withoutStoreFields(plainValue(value)) };
  return { path, hash: Buffer.from(hashValue(path, value), "latin1").toString("base64") };
}

/** Returns a resource without its status and server-managed metadata. */
function withoutStoreFields(resource: unknown): unknown {
  const { status: _, metadata, ...rest } = resource as Readonly<Record<string, unknown>>;
  const userMetadata = Object.entries(metadata ?? {}).filter(([name]) => !STORE_METADATA.has(name));
  return { ...rest, metadata: Object.fromEntries(userMetadata) };
}

/** Splits the keys into compare requests that fit the admin API's size limits. */
function* batchCompareRequests(kvs: readonly ComparedKV[]): Generator<CompareRequest> {
  let batch: ComparedKV[] = [];
  let characters = 0;
  for (const kv of kvs) {
    batch.push(kv);
    characters += "includes" in kv ? JSON.stringify(kv).length : kv.path.length;
    if (batch.length < MAX_COMPARED && characters < MAX_REQUEST_CHARACTERS) continue;
    yield { syncer: "felix", kvs: batch };
    batch = [];
    characters = 0;
  }
  if (batch.length > 0) yield { syncer: "felix", kvs: batch };
}

/**
 * The first sequence number at which each Typha's cache matched the manifests, by URL. Agents must reach this number
 * rather than the latest one, which they may never reach in a busy cluster.
 */
type MatchedSequences = Map<string, { readonly epoch: string; readonly sequence: number }>;

async function fetchTyphaState(
  admin: AdminClient,
  kvs: readonly ComparedKV[],
  matchedSequences: MatchedSequences,
): Promise<TyphaState> {
  const differing: string[] = [];
  let [epoch, sequence] = ["", 0];
  for (const request of batchCompareRequests(kvs)) {
    const response = await admin.post<CompareResponse>("/api/v1/compare", request);
    pushAll(differing, response.differing);
    ({ epoch, sequence } = response);
  }
  const before = matchedSequences.get(admin.url);
  if (differing.length > 0) matchedSequences.delete(admin.url);
  else if (before?.epoch === epoch) ({ sequence } = before);
  else matchedSequences.set(admin.url, { epoch, sequence });
  // List Typha's clients after comparing its cache with the manifests. An agent has the compared values once it has
  // applied the sequence number at which the comparison ran.
  const { clients } = await admin.get<ClientsView>("/api/v1/clients");
  const agents = clients.filter(({ syncer }) => syncer === "felix");
  const { nodes } = await admin.get<NodesView>("/api/v1/nodes");
  return { url: admin.url, differing, sequence, agents, nodes };
}

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (text.trim() === "" || !(seconds >= 0) || seconds > 86_400)
    throw usageError(`--timeout ${text} is not a number of seconds between 0 and 86400`);
  return seconds;
}
