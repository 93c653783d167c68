import { isDeepStrictEqual } from "node:util";
import { pluralize, pushAll, systemClock } from "@bulrush/base";
import { isOutage } from "@bulrush/fleet";
import { formatKey, isPendingEndpoint, objectName, plainValue, type Policy, type Update } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import { type ComparedKV, type CompareRequest, ROUTES } from "@bulrush/proto/admin";
import { SOCKET_OPTION } from "../agent/agent-client.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { isForbidden } from "../cluster/access.ts";
import { inputError, usageError } from "../errors.ts";
import {
  CONTEXT_NAMESPACE_OPTION,
  convertManifests,
  FILE_OPTION,
  readDirectory,
  readManifests,
} from "../input/manifests.ts";
import { timeoutMsOf, timeoutOption } from "../cli/option-values.ts";
import { addressesLocalHost, addressesLocalTypha, findDatastore } from "../standalone/find-host.ts";
import { awaitHealthyHost, type ExpectedKeys, noDirectoryError } from "../standalone/observe-host.ts";
import { withoutStoreFields } from "../store/exportable.ts";
import { ADMIN_OPTIONS, anyTypha, findTyphas, type Replicas } from "./admin-client.ts";
import { awaitHealthy, type CompareManifests } from "./observe-fleet.ts";
import { printProblems } from "./print-problems.ts";
import { noAccessError } from "./tenant-client.ts";
import { waitAsTenant } from "./tenant-wait.ts";

/** The size at which a compare request is full. Typha accepts four times that, which leaves room for its last key. */
const MAX_REQUEST_BYTES = 256 * 1024;
/** How long the command waits before it fails, unless `--timeout` is set. */
const DEFAULT_TIMEOUT_SECS = 300;
/** Problems of one kind and severity that are printed. The rest are only counted. */
const MAX_SHOWN_PER_KIND = 20;
/** The warnings that qualify a successful rollout. `status` shows the others. */
const SHOWN_WARNINGS: ReadonlySet<string> = new Set([
  "TyphaUnreachable",
  "AgentInShadowMode",
  "NodesExcluded",
  "ChangePending",
  "ConnectionsKept",
  "DomainNamesIgnored",
  "PoliciesUnlisted",
]);
/** Key prefix of unconverted resources, whose values include fields that the datastore adds. */
const STORED_RESOURCES = "/calico/resources/";
/** Matches the key paths of the default namespace's profile. */
const DEFAULT_NAMESPACE = /\/kns\.default(\/|$)/;

export const wait: Command = {
  usage: [
    "wait -f PATH [--admin URL]... [--nodes N1,N2] [--timeout DURATION]",
    "wait [-f PATH] [--socket PATH] [--timeout DURATION]",
  ],
  description: [
    "Wait until every agent has applied the manifests and the fleet is healthy, as `bulrushctl status` defines it. The problems of objects outside the manifests do not count. On timeout, exits with 1 and names the problems and remedies.",
    "A policy does not count as applied if Typha or a node has rejected it, or if its tier does not exist. An unreadable or invalid document makes the command exit with 1 at once.",
    "Typha's AgentNodeSelector setting selects the Nodes that should run an agent: by default all but Windows nodes. With etcd or a directory, it also selects the hosts that HostEndpoints name. Any other host counts only while it is connected or if --nodes names it.",
    "Policies, network sets, pods and endpoints must match the manifests exactly. Resources that agents receive unconverted (nodes, Services and profile resources) must contain every manifest field except `status`, and may contain additional fields.",
    "If you may not use the admin API, wait only until every node enforces the policies among the manifests.",
    "On a host that reads a directory, wait for the local agent instead. Without -f, wait until it has applied its whole directory, including deletions.",
  ],
  options: [
    FILE_OPTION,
    CONTEXT_NAMESPACE_OPTION,
    ...ADMIN_OPTIONS,
    SOCKET_OPTION,
    {
      name: "nodes",
      value: "N1,N2",
      doc: "Wait for these nodes only. Default: every Node that should run an agent, and every connected agent.",
    },
    timeoutOption("Time to wait", DEFAULT_TIMEOUT_SECS),
  ],
  examples: [
    {
      description: "Wait for a rollout in a pipeline",
      command: "kubectl apply -f policy.yaml && bulrushctl wait -f policy.yaml",
    },
    { description: "Wait until a standalone host enforces its directory", command: "bulrushctl wait" },
  ],
  run: runWait,
};

async function runWait(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECS);
  // Only a standalone agent can say what its whole directory is, so without -f a Typha on this host does not count.
  const isLocal = (await addressesLocalHost(args, io)) && !(args.has("file") && addressesLocalTypha(args));
  if (isLocal && args.has("nodes")) throw usageError("--nodes requires Typha, and this is a standalone host");
  if (isLocal && !args.has("file")) {
    const { updates } = await readDirectory(await directoryOf(args, io), io);
    return waitForHost({ kvs: updates.map(toCompared), isComplete: true }, timeoutMs, args, io);
  }
  const { updates: converted, resources } = await readManifests(args, io, "wait for");
  const written = resources.map(({ resource: { kind, metadata } }) => objectName({ ...metadata, kind }));
  // Conversion assumes a default namespace without labels, which the real one may have.
  const isDeclared = written.includes("Namespace default");
  const updates = converted.filter(({ path }) => isDeclared || !DEFAULT_NAMESPACE.test(path));
  // Conversion adds the built-in resources, so `updates` is never empty.
  if (isDeepStrictEqual(updates, convertManifests({ resources: [], problems: [] }, io).updates))
    throw usageError("The manifests contain no resources that are sent to agents");
  // A Pod manifest has no address, so its endpoint stops matching as soon as the pod starts.
  const kvs = updates.filter((update) => !isPendingEndpoint(update)).map(toCompared);
  const policies = updates.flatMap(({ key, value }) =>
    key.type === "Policy" ? { ...key, tier: (value as Policy).tier } : [],
  );
  const tiers = new Map(policies.map(({ tier }) => [formatKey({ type: "Tier", name: tier }), `Tier ${tier}`]));
  // Any value includes the empty object, so these entries check only that the tiers exist.
  const compared = [...kvs, ...tiers.keys().map((path) => ({ path, includes: {} }))];
  if (isLocal) return waitForHost({ kvs: compared, isComplete: false }, timeoutMs, args, io);
  let typhas: Replicas;
  try {
    typhas = await withProgress(
      io.err,
      systemClock({ keepAlive: false }),
      () => "Looking for Typha",
      findPermittedTyphas(args, io),
    );
  } catch (error) {
    if (!isForbidden(error)) throw error;
    const objects = resources.map(({ resource }) => resource);
    return waitAsTenant(objects, timeoutMs, args, io).catch((cause: unknown) => {
      throw noAccessError(cause, error);
    });
  }
  const manifests = {
    objects: new Set([...written, ...tiers.values()]),
    policies: new Set(policies.map(objectName)),
  };
  const nodes = args.all("nodes").flatMap((text) => text.split(",").filter((name) => name !== ""));
  const { view } = await awaitHealthy(args, io, timeoutMs, {
    scope: { manifests, nodes: nodes.length > 0 ? nodes : undefined },
    compare: comparer(compared, tiers),
    typhas,
  });
  if (!view.healthy)
    await io.err.write(`${io.err.style("red", "error:")} The manifests were not seen in effect on every node\n`);
  const problems = view.problems.filter(({ severity, kind }) => severity === "error" || SHOWN_WARNINGS.has(kind));
  await printProblems(
    { problems, omittedProblems: view.healthy ? 0 : view.omittedProblems },
    { perKind: MAX_SHOWN_PER_KIND, isDown: isOutage(view) },
    io.err,
  );
  if (!view.healthy) return 1;
  const applied = pluralize(view.agents.connected, "node");
  const pods = pluralize(view.pods.running, "pod");
  await io.out.write(`The manifests are applied on ${applied}; policy can be enforced on ${pods}\n`);
  return 0;
}

/** Like {@link findTyphas}, but also throws the 403 of a user who may list their pods and not connect to them. */
async function findPermittedTyphas(args: Arguments, io: CommandIo): Promise<Replicas> {
  const typhas = await findTyphas(args, io);
  if (typhas.installation === undefined) return typhas;
  try {
    await anyTypha(args, io, typhas).get(ROUTES.status.url);
  } catch (error) {
    // The wait reports other failures if they last.
    if (isForbidden(error)) throw error;
  }
  return typhas;
}

/** Returns the directory of a standalone host. Its agent may not have started yet. */
async function directoryOf(args: Arguments, io: CommandIo): Promise<string> {
  const config = args.has("socket") ? undefined : await findDatastore(io);
  if (config?.type === "file") return config.directory;
  const { host, problems } = await awaitHealthyHost(args, io, 0);
  if (host === null) throw inputError(problems.map(({ message }) => message).join());
  if (host.directory === undefined) throw noDirectoryError();
  return host.directory;
}

async function waitForHost(expected: ExpectedKeys, timeoutMs: number, args: Arguments, io: CommandIo): Promise<number> {
  const { healthy, host, problems } = await awaitHealthyHost(args, io, timeoutMs, expected);
  if (!healthy)
    await io.err.write(`${io.err.style("red", "error:")} The manifests were not seen in effect on this host\n`);
  await printProblems({ problems, omittedProblems: 0 }, { perKind: MAX_SHOWN_PER_KIND }, io.err);
  if (!healthy || host === null) return 1;
  await io.out.write(
    `The manifests are applied on ${host.hostname}; policy can be enforced on ${pluralize(host.endpoints.length, "endpoint")}\n`,
  );
  return 0;
}

function toCompared({ path, value }: Update): ComparedKV {
  if (value === undefined) return { path, hash: null };
  if (path.startsWith(STORED_RESOURCES)) return { path, includes: withoutStoreFields(plainValue(value)) };
  return { path, hash: Buffer.from(hashValue(path, value), "latin1").toString("base64") };
}

/** Splits the keys into compare requests that fit the admin API's size limits. */
function* batchCompareRequests(kvs: readonly ComparedKV[]): Generator<CompareRequest> {
  let batch: ComparedKV[] = [];
  let bytes = 0;
  for (const kv of kvs) {
    batch.push(kv);
    bytes += Buffer.byteLength(JSON.stringify(kv));
    if (bytes < MAX_REQUEST_BYTES) continue;
    yield { syncer: "felix", kvs: batch };
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield { syncer: "felix", kvs: batch };
}

/** Returns a function that compares a Typha's cache with `kvs`. `names` replaces some key paths in the result. */
function comparer(kvs: readonly ComparedKV[], names: ReadonlyMap<string, string>): CompareManifests {
  // The first sequence number at which each Typha matched. Agents must reach this number rather than the latest
  // one, which they may never reach in a busy cluster.
  const matched = new Map<string, { readonly epoch: string; readonly sequence: number }>();
  return async (replica, send) => {
    const differing: string[] = [];
    let epoch = "";
    let sequence = 0;
    for (const request of batchCompareRequests(kvs)) {
      const response = await send(request);
      pushAll(differing, response.differing);
      ({ epoch, sequence } = response);
    }
    const before = matched.get(replica);
    if (differing.length > 0) matched.delete(replica);
    else if (before?.epoch === epoch) ({ sequence } = before);
    else matched.set(replica, { epoch, sequence });
    return { lacking: [...new Set(differing)].map((path) => names.get(path) ?? path), sequence };
  };
}
