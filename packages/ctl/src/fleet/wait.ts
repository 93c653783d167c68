import { sleep, systemClock } from "@bulrush/base";
import { plainValue, type Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import type { ClientsView, CompareResponse, ComparedKV, CompareRequest, NodesView } from "@bulrush/proto/admin";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { FILE_OPTION, readManifestsAloud } from "../input/manifests.ts";
import { ADMIN_OPTIONS, type AdminClient, adminClients } from "./admin-client.ts";
import { rolloutStatus, type TyphaState } from "./rollout-status.ts";

/** KVs in one question, and characters of them: the admin API takes somewhat more. */
const MAX_COMPARED = 10_000;
const MAX_QUESTION_CHARACTERS = 4_000_000;
const POLL_MS = 250;
const DEFAULT_TIMEOUT_SECS = 300;
const PROGRESS_MS = 10_000;
/** How long a Typha may be unreachable, for example while `kubectl port-forward` starts. */
const UNREACHABLE_MS = 10_000;
/** Under these paths a value has what the store adds, besides what the manifest says. */
const STORED_RESOURCES = "/calico/resources/";
/** What of a manifest's metadata a store does not take, or keeps to itself. */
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

/** bulrushctl wait -f PATH */
export const wait: Command = {
  usage: ["wait -f PATH [--admin URL]... [--nodes N1,N2] [--timeout SECS]"],
  description: [
    "Returns when every Typha has the manifests, every Node that should run an agent has a connected one, and every agent has applied the manifests and reports no protection problem. On timeout, exits with 1 and names the nodes, problems and remedies.",
    "Pass --admin once for each Typha replica. Typha's AgentNodeSelector setting selects the Nodes that should run an agent: by default all but Windows nodes. A host without a Node resource counts only while it is connected or if --nodes names it.",
    "Policies, network sets, pods and endpoints must be just as they are here. Resources that agents get as they are stored (nodes, Services, profiles as resources) must have every field that they have here, but for `status`, and may have what the store adds.",
  ],
  options: [
    FILE_OPTION,
    ...ADMIN_OPTIONS,
    {
      name: "nodes",
      value: "N1,N2",
      doc: "Wait for these nodes only. Default: every Node that should run an agent, and every connected agent.",
    },
    { name: "timeout", value: "SECS", doc: `Default: ${DEFAULT_TIMEOUT_SECS}.` },
  ],
  examples: [
    {
      what: "in a pipeline",
      line: "kubectl apply -f policy.yaml && bulrushctl wait -f policy.yaml --admin http://localhost:9097",
    },
  ],
  run: runWait,
};

async function runWait(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = 1000 * secondsOf(args.get("timeout") ?? String(DEFAULT_TIMEOUT_SECS));
  const { updates } = await readManifestsAloud(args.need("file"), io);
  const kvs = updates.map(toCompared);
  if (kvs.length === 0) throw usageError("Nothing in these manifests is told to agents as it is written");
  const nodes = args
    .all("nodes")
    .flatMap((text) => text.split(","))
    .filter((name) => name !== "");
  const admins = await adminClients(args, io);
  const clock = systemClock({ keepAlive: true });
  const since: Since = new Map();
  const startMs = clock.monotonicMs();
  let [reachedMs, progressMs] = [startMs, startMs];
  for (; ; await sleep(clock, POLL_MS)) {
    const typhas = await Promise.all(admins.map((admin) => stateOf(admin, kvs, since))).catch((error: unknown) => {
      if (clock.monotonicMs() >= Math.min(startMs + timeoutMs, reachedMs + UNREACHABLE_MS)) throw error;
      return undefined;
    });
    if (typhas === undefined) continue;
    reachedMs = clock.monotonicMs();
    const { obstacles, summary } = rolloutStatus(typhas, nodes);
    if (obstacles.length === 0) {
      await io.out.write(`${kvs.length} keys are applied on ${summary}\n`);
      return 0;
    }
    if (reachedMs >= startMs + timeoutMs) {
      const lines = obstacles.map((line) => `  ${line}\n`).join("");
      await io.err.write(`${io.err.style("red", "error:")} Timed out after ${timeoutMs / 1000} s:\n${lines}`);
      return 1;
    }
    if (reachedMs < progressMs + PROGRESS_MS) continue;
    progressMs = reachedMs;
    await io.err.write(`Waiting: ${obstacles[0]}\n`);
  }
}

function toCompared({ path, value }: Update): ComparedKV {
  if (value === undefined) return { path, hash: null };
  if (path.startsWith(STORED_RESOURCES)) return { path, includes: withoutStoreFields(plainValue(value)) };
  return { path, hash: Buffer.from(hashValue(path, value), "latin1").toString("base64") };
}

/** A resource without its status and what of its metadata is the store's. */
function withoutStoreFields(resource: unknown): unknown {
  const { status: _, metadata, ...rest } = resource as Readonly<Record<string, unknown>>;
  const own = Object.entries(metadata ?? {}).filter(([name]) => !STORE_METADATA.has(name));
  return { ...rest, metadata: Object.fromEntries(own) };
}

/** Parts that the admin API takes. */
function* questionsOf(kvs: readonly ComparedKV[]): Generator<CompareRequest> {
  let part: ComparedKV[] = [];
  let characters = 0;
  for (const kv of kvs) {
    part.push(kv);
    characters += "includes" in kv ? JSON.stringify(kv).length : kv.path.length;
    if (part.length < MAX_COMPARED && characters < MAX_QUESTION_CHARACTERS) continue;
    yield { syncer: "felix", kvs: part };
    part = [];
    characters = 0;
  }
  if (part.length > 0) yield { syncer: "felix", kvs: part };
}

/**
 * For each Typha the sequence since which it has had everything. While other things change all the time, agents are never
 * at its newest one.
 */
type Since = Map<string, { readonly epoch: string; readonly sequence: number }>;

async function stateOf(admin: AdminClient, kvs: readonly ComparedKV[], since: Since): Promise<TyphaState> {
  const differing: string[] = [];
  let [epoch, sequence] = ["", 0];
  for (const question of questionsOf(kvs)) {
    const answer = await admin.post<CompareResponse>("/api/v1/compare", question);
    differing.push(...answer.differing);
    ({ epoch, sequence } = answer);
  }
  const before = since.get(admin.url);
  if (differing.length > 0) since.delete(admin.url);
  else if (before?.epoch === epoch) ({ sequence } = before);
  else since.set(admin.url, { epoch, sequence });
  // Asked after the comparison: whoever has this sequence in force has what was compared then.
  const { clients } = await admin.get<ClientsView>("/api/v1/clients");
  const agents = clients.filter(({ syncer }) => syncer === "felix");
  const { nodes } = await admin.get<NodesView>("/api/v1/nodes");
  return { url: admin.url, differing, sequence, agents, nodes };
}

function secondsOf(text: string): number {
  const seconds = Number(text);
  if (text.trim() === "" || !(seconds >= 0) || seconds > 86_400)
    throw usageError(`--timeout ${text} is not a number of seconds`);
  return seconds;
}
