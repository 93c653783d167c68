import { isDeepStrictEqual } from "node:util";
import { formatList, messageOf, pluralize, printable, sleep, systemClock } from "@bulrush/base";
import {
  type FleetLimits,
  fleetLimits,
  forecastLimit,
  forecastMoves,
  LIMIT_NAMES,
  LIMITS_CONFIG_MAP,
  type LimitName,
  type LimitsData,
  parseLimits,
  rejectedWithoutOne,
  tuneLimit,
} from "@bulrush/fleet";
import { type FleetView, type LimitForecast, type LimitSettings, ROUTES } from "@bulrush/proto/admin";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseDurationOption, timeoutMsOf, timeoutOption } from "../cli/option-values.ts";
import { withProgress } from "../cli/progress.ts";
import { request } from "../cluster/connection.ts";
import { findInstallation, type Installation } from "../cluster/installation.ts";
import { inputError, usageError } from "../errors.ts";
import { type AdminClient, anyTypha, findTyphas } from "../fleet/admin-client.ts";
import { printValue } from "../output/format.ts";
import { formatField } from "../output/table.ts";
import { writeMessage } from "../output/wrap.ts";

/** How long `limits set` waits for every replica to use the new limits, unless `--timeout` is set. */
const DEFAULT_TIMEOUT_SECONDS = 90;
const POLL_MS = 500;

/** The options that only `limits set` accepts. */
export const SET_OPTIONS: readonly OptionSpec[] = [
  {
    name: "connections-per-node",
    value: "N",
    doc: "With set: the multiplier of the limit. 0 uses the number of stream types that nodes open.",
  },
  { name: "drop-interval", value: "DURATION", doc: "With set: the interval between shed connections, such as 500ms." },
  { name: "reset", doc: "With set: return to the chart's values, except for the settings given." },
  { name: "dry-run", doc: "With set: show the new limit and how many connections would move, and change nothing." },
  { name: "force", doc: "With set: accept an upper limit that cannot hold all clients with one replica down." },
  timeoutOption("With set: time to wait for every replica", DEFAULT_TIMEOUT_SECONDS),
];

const OPTION_OF: Readonly<Record<LimitName, string>> = {
  lower: "lower",
  upper: "upper",
  connectionsPerNode: "connections-per-node",
  dropIntervalSeconds: "drop-interval",
};

const NO_CONFIG_MAP = `These Typhas have not read ConfigMap ${LIMITS_CONFIG_MAP}. In Kubernetes, run bulrushctl status for the cause. Elsewhere, edit typha.cfg on each replica and send SIGHUP`;

interface ConfigMap {
  readonly metadata: { readonly uid: string; readonly resourceVersion: string };
  readonly data?: LimitsData;
}

/** Reads the limits of the whole fleet from one Typha. Throws CTL_INPUT if they are unknown. */
export async function readFleetLimits(admin: AdminClient): Promise<FleetLimits> {
  const limits = fleetLimits(await admin.get<FleetView>(ROUTES.fleet.url));
  if (typeof limits === "string") throw inputError(`Cannot read the limits: ${limits}`);
  return limits;
}

/** Runs `limits set`, and returns 0 once every replica reports the new settings. Throws CTL_USAGE or CTL_INPUT. */
export async function setLimits(args: Arguments, io: CommandIo, format: "text" | "json" | "yaml"): Promise<number> {
  const given = givenSettings(args);
  const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECONDS);
  const isDryRun = args.has("dry-run");
  const typhas = await findTyphas(args, io);
  const admin = anyTypha(args, io, typhas);
  const live = await readFleetLimits(admin);
  const { configMapUid: uid, settings: previous } = live.status.limits;
  if (uid === undefined && (!isDryRun || args.has("reset"))) throw inputError(NO_CONFIG_MAP);
  const configMap =
    uid === undefined ? undefined : await readConfigMap(typhas.installation ?? (await findInstallation(args, io)), uid);

  const data = configMap?.data ?? Object.fromEntries(LIMIT_NAMES.map((each) => [each, String(previous[each])]));
  const changed = LIMIT_NAMES.filter((each) => given.has(each) || args.has("reset"));
  const changes = changed.flatMap((each) => Object.entries(tuneLimit(data, each, given.get(each))));
  const settings = parseLimits({ ...data, ...Object.fromEntries(changes) });
  if (typeof settings === "string") throw inputError(`Invalid limits: ${settings}`);

  const plan = planChange(live, previous, settings);
  if (settings.upper < previous.upper && !args.has("force")) checkFit(live, settings.upper);
  if (format === "text") await printPlan(plan, live, isDryRun, io);
  if (configMap !== undefined) await configMap.patch(changes, isDryRun);
  const replicas = isDryRun ? 0 : await awaitReplicas(admin, settings, timeoutMs, io);
  if (format !== "text") await printValue(io.out, format, { ...plan, dryRun: isDryRun, replicas });
  else if (isDryRun) await io.out.write("\nNothing was changed (dry run).\n");
  else await io.out.write(`\nIn effect on ${pluralize(replicas, "Typha")}.\n`);
  return 0;
}

/** Returns the text of each setting on the command line. Throws CTL_USAGE if one is invalid or there is nothing to do. */
function givenSettings(args: Arguments): ReadonlyMap<LimitName, string> {
  const given = new Map<LimitName, string>();
  for (const name of LIMIT_NAMES) {
    const option = OPTION_OF[name];
    const raw = args.get(option);
    if (raw === undefined) continue;
    const text = name === "dropIntervalSeconds" ? String(parseDurationOption(option, raw) / 1000) : raw;
    const alone = parseLimits({ lower: "1", ...(name === "lower" && { upper: text }), [name]: text });
    if (typeof alone === "string") throw usageError(`Invalid --${option}: ${alone}`);
    given.set(name, String(alone[name]));
  }
  if (given.size === 0 && !args.has("reset"))
    throw usageError(`limits set needs --${Object.values(OPTION_OF).join(", --")} or --reset`);
  return given;
}

interface PatchableConfigMap {
  readonly data: LimitsData;
  /** Sets each key, or deletes it if its text is undefined. */
  readonly patch: (
    changes: readonly (readonly [key: string, text: string | undefined])[],
    isDryRun: boolean,
  ) => Promise<unknown>;
}

/** Reads the ConfigMap that Typha knows by `uid`. Its `patch` fails if someone else has changed it since. */
async function readConfigMap({ transport, namespace }: Installation, uid: string): Promise<PatchableConfigMap> {
  const name = `ConfigMap ${namespace}/${LIMITS_CONFIG_MAP}`;
  const path = `/api/v1/namespaces/${namespace}/configmaps/${LIMITS_CONFIG_MAP}`;
  const { metadata, data = {} } = (await request(`get ${name}`, transport.fetch({ op: "Get", path }))) as ConfigMap;
  // --admin and the kubeconfig can name different clusters.
  if (metadata.uid !== uid)
    throw inputError(`${name} is not the one that these Typhas read. Select their cluster with --context`);
  const patch: PatchableConfigMap["patch"] = (changes, isDryRun) => {
    const body = JSON.stringify({
      metadata: { resourceVersion: metadata.resourceVersion },
      data: Object.fromEntries(changes.map(([key, text]) => [key, text ?? null])),
    });
    const query = { fieldManager: "bulrushctl", dryRun: isDryRun ? "All" : undefined };
    const headers = { "content-type": "application/merge-patch+json" };
    return request(`patch ${name}`, transport.fetch({ op: "Patch", method: "PATCH", path, query, headers, body }));
  };
  return { data, patch };
}

/** Returns the connections of the whole fleet. An agent that is down at this moment needs one too. */
function expectedConnections({ inputs }: FleetLimits): number {
  return Math.max(inputs.connections, inputs.nodes);
}

/** Throws CTL_INPUT unless the fleet fits under `upper` with one replica down, as in every rollout and drain. */
function checkFit(live: FleetLimits, upper: number): void {
  const { typhas } = live.inputs;
  const remaining = Math.max(1, typhas - 1);
  const connections = expectedConnections(live);
  const rejected = rejectedWithoutOne({ typhas, upper }, connections);
  if (rejected === 0) return;
  const condition = typhas > 1 ? ` with one of ${typhas} replicas down` : "";
  const remedy = `Raise --upper to at least ${Math.ceil(connections / remaining)}, add replicas, or set --force`;
  throw inputError(`${rejected} of ${connections} connections would be rejected${condition}. ${remedy}`);
}

interface LimitPlan extends Pick<LimitForecast, "limit" | "reason" | "warnings"> {
  readonly previous: LimitSettings;
  readonly settings: LimitSettings;
  readonly previousLimit: number;
  /** The number of connections that are expected to move because of the change, beyond those that move anyway. */
  readonly moves: number;
}

function planChange(live: FleetLimits, previous: LimitSettings, settings: LimitSettings): LimitPlan {
  const { inputs, status, streams } = live;
  const { lower, upper, connectionsPerNode } = settings;
  const { countedTypes = 1, rebalanceBelowLimit = false } = status.balance?.settings ?? {};
  const connections = expectedConnections(live);
  const syncerTypes = connectionsPerNode || countedTypes;
  const { limit, reason, warnings } = forecastLimit({ ...inputs, lower, upper, syncerTypes, connections });
  const previousLimit = forecastLimit(inputs).limit;
  const movesAt = (each: number): number => forecastMoves(streams, each, rebalanceBelowLimit);
  const moves = status.balance === null ? 0 : Math.max(0, movesAt(limit) - movesAt(previousLimit));
  return { previous, settings, previousLimit, limit, reason, moves, warnings };
}

async function printPlan(
  { previous, settings, previousLimit, limit, reason, moves, warnings }: LimitPlan,
  { status, streams }: FleetLimits,
  isDryRun: boolean,
  { out }: CommandIo,
): Promise<void> {
  const change = (from: number, to: number): string => (from === to ? `${to}` : `${from} -> ${to}`);
  // Below the limit, the replicas even out their load from reports that are seconds old.
  const about = moves > 0 && status.balance?.settings.rebalanceBelowLimit === true ? "about " : "";
  const unitOf = (name: LimitName): string => (name === "dropIntervalSeconds" ? " s" : "");
  const total = streams.reduce((sum, count) => sum + count, 0);
  const rows = [
    ...LIMIT_NAMES.map((name) => [OPTION_OF[name], change(previous[name], settings[name]) + unitOf(name)] as const),
    ["limit", `${change(previousLimit, limit)} connections per Typha (${reason})`],
    ["moves", `${about}${moves} of ${total} connections ${isDryRun ? "would" : "will"} move because of this change`],
  ] as const;
  for (const [name, value] of rows) await out.write(formatField(name, value, 22, out));
  for (const { message } of warnings)
    await writeMessage(out, `${out.style("yellow", "warning:")} ${printable(message)}`);
  await out.flush();
}

/** Returns the number of replicas once all of them report `settings`. Throws CTL_INPUT, naming the others, on timeout. */
async function awaitReplicas(
  admin: AdminClient,
  settings: LimitSettings,
  timeoutMs: number,
  io: CommandIo,
): Promise<number> {
  const clock = systemClock({ keepAlive: true });
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let pending: readonly string[] = ["the Typhas"];
  const poll = async (): Promise<number> => {
    for (;;) {
      try {
        const { typhas, problems } = await admin.get<FleetView>(ROUTES.fleet.url);
        const subjects = (kind: string) =>
          problems.flatMap((problem) => (problem.kind === kind ? problem.subject : []));
        const staying = typhas.filter(
          ({ name, report }) => report?.status.state !== "draining" && !subjects("TyphaTerminating").includes(name),
        );
        pending = staying.flatMap(({ name, report }) => {
          const limits = report?.status.limits;
          if (isDeepStrictEqual(limits?.settings, settings)) return [];
          const cause = limits === undefined ? "does not respond" : limits.problems[0];
          return cause === undefined ? name : `${name} (${cause})`;
        });
        if (staying.length === 0 || subjects("DiscoveryFailed").length > 0) pending = [...pending, "unlisted replicas"];
        if (pending.length === 0) return staying.length;
      } catch (error) {
        pending = [`the Typhas (${messageOf(error)})`];
      }
      if (clock.monotonicMs() >= deadlineMs)
        throw inputError(`The settings are stored, but not yet in effect on ${printable(formatList(pending))}`);
      await sleep(clock, POLL_MS);
    }
  };
  return withProgress(io.err, clock, () => `Waiting for ${formatList(pending)}`, poll());
}
