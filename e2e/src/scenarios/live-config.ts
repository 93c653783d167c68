import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FELIX_TABLE } from "@bulrush/config";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { type FieldValue, FIELD_VALUES } from "./felix-values.ts";
import {
  checkTraffic,
  guardedResources,
  startGuardedTraffic,
  startGuardedLab,
} from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

const WAIT_MS = 240_000;
/** Exit code with which the agent requests a restart. */
const EXIT_RESTART = 129;
/** Longest tolerated pause in allowed traffic. It is generous because this scenario tests for leaks, not latency. */
const MAX_GAP_MS = 20_000;
const HOSTS = ["host-a", "host-b"] as const;
/** Settings that the test passes as environment variables, which take precedence over FelixConfiguration. */
const IN_ENVIRONMENT: ReadonlySet<string> = new Set(["EndpointStatusPathPrefix", "HealthEnabled"]);

type Settings = Readonly<Record<string, string>>;

/** Reads the lines that an agent has logged since the last call to `skipToEnd()`. */
class AgentLog {
  readonly host: string;
  #offset = 0;

  constructor(host: string) {
    this.host = host;
  }

  #text(): string {
    return readFileSync(join(WORK_DIR, `agent-${this.host}.log`), "utf8");
  }

  skipToEnd(): void {
    this.#offset = this.#text().length;
  }

  /** Returns the settings that the agent applied live or by rebuilding its calculation graph, with their new values. */
  reloadedSettings(mode: "live" | "graph"): Settings {
    const message = mode === "live" ? "Reloaded settings" : "Rebuilt the calculation graph";
    const lines = this.#text().slice(this.#offset).split("\n").slice(0, -1);
    const entries = lines
      .map((line) => JSON.parse(line) as { readonly msg: string; readonly settings?: Settings })
      .filter(({ msg }) => msg === message);
    return Object.assign({}, ...entries.map(({ settings }) => settings ?? {})) as Settings;
  }
}

interface Fixture {
  readonly lab: Lab;
  readonly logs: readonly AgentLog[];
}

function felixConfiguration(name: string, fields: readonly FieldValue[], extraSpec: object = {}): Resource {
  const spec = { ...Object.fromEntries(fields.map(({ field, value }) => [field, value])), ...extraSpec };
  return { apiVersion: CALICO_V3, kind: "FelixConfiguration", metadata: { name }, spec };
}

function write(...configurations: readonly Resource[]): void {
  writeManifest(join(WORK_DIR, "manifests", "world.json"), [...guardedResources(), ...configurations]);
}

/** Returns how the agent is expected to apply a change to a field. */
function reloadModeOf({ parameter }: FieldValue): "none" | "live" | "graph" | "restart" {
  if (IN_ENVIRONMENT.has(parameter)) return "none";
  const change = FELIX_TABLE[parameter]?.reload ?? "none";
  return change === "process" || change === "dataplane" ? "live" : change;
}

/**
 * Waits until the agents have reloaded exactly the FelixConfiguration settings in `fields`. The agents must not restart
 * or rebuild their calculation graphs unnecessarily.
 */
async function expectReload({ logs, lab }: Fixture, fields: readonly FieldValue[], label: string): Promise<void> {
  const expected = (mode: "live" | "graph"): string[] =>
    fields.filter((field) => reloadModeOf(field) === mode).map(({ parameter }) => parameter);
  // Rebuilding the calculation graph also applies any live-reloadable settings in the same edit, so accept a setting
  // from either the rebuild or the live reload log message.
  const missing = ({ host }: AgentLog, reloaded: Settings): string[] =>
    [...expected("live"), ...expected("graph")]
      .filter((name) => !(name in reloaded))
      .map((name) => `${name} on ${host}`);
  const all = (log: AgentLog): Settings => ({ ...log.reloadedSettings("live"), ...log.reloadedSettings("graph") });
  let pending: string[] = [];
  await waitFor(
    () => {
      pending = logs.flatMap((log) => missing(log, all(log)));
      const dead = HOSTS.filter((host) => !lab.agent(host).isRunning);
      if (dead.length > 0) throw new Error(`${label}: the agent on ${dead.join(", ")} exited`);
      return pending.length === 0;
    },
    { timeoutMs: WAIT_MS },
  ).catch((error: Error) => {
    throw new Error(`${label}: ${error.message}; not reloaded: ${pending.join(", ")}`);
  });
  for (const log of logs) {
    const byGraph = Object.keys(log.reloadedSettings("graph"));
    const unexpected = Object.keys(all(log)).filter((name) => !fields.some(({ parameter }) => parameter === name));
    if (unexpected.length > 0) throw new Error(`${label}: ${unexpected.join(", ")} changed unexpectedly`);
    if (expected("graph").length === 0 && byGraph.length > 0)
      throw new Error(`${label}: unexpected calculation graph rebuild for ${byGraph.join()}`);
  }
}

async function changeAndRevert(fixture: Fixture, fields: readonly FieldValue[], label: string): Promise<void> {
  for (const log of fixture.logs) log.skipToEnd();
  write(felixConfiguration("default", fields));
  await expectReload(fixture, fields, label);
  for (const log of fixture.logs) log.skipToEnd();
  write();
  await expectReload(fixture, fields, `${label}, reverted`);
}

/** Changes FelixConfiguration fields one at a time. Each edit also reverts the previous field. */
async function changeIndividually(
  fixture: Fixture,
  fields: readonly FieldValue[],
  progress: (text: string) => void,
): Promise<void> {
  let before: readonly FieldValue[] = [];
  for (const [i, field] of fields.entries()) {
    for (const log of fixture.logs) log.skipToEnd();
    write(felixConfiguration("default", [field]));
    await expectReload(fixture, [...before, field], field.field);
    before = [field];
    progress(`${i + 1} of ${fields.length}: ${field.field}: ${reloadModeOf(field)}`);
  }
  for (const log of fixture.logs) log.skipToEnd();
  write();
  await expectReload(fixture, before, "the last field, reverted");
}

/** Checks FelixConfiguration precedence: per-node overrides selector-scoped, which overrides the global default. */
async function checkPrecedence({ logs }: Fixture): Promise<void> {
  const valuesOf = (setting: string): string[] => logs.map((log) => log.reloadedSettings("live")[setting] ?? "");
  for (const log of logs) log.skipToEnd();
  write(
    felixConfiguration("default", [], { logPrefix: "of-all" }),
    felixConfiguration("some", [], { logPrefix: "of-some", nodeSelector: "has(kubernetes.io/hostname) || all()" }),
    felixConfiguration("node.host-b", [], { logPrefix: "of-one" }),
  );
  await waitFor(
    () => {
      const [a = "", b = ""] = valuesOf("LogPrefix");
      return a.startsWith("of-some (") && b.startsWith("of-one (");
    },
    { timeoutMs: WAIT_MS },
  ).catch(() => {
    throw new Error(`Incorrect FelixConfiguration precedence: LogPrefix is ${valuesOf("LogPrefix").join(" and ")}`);
  });
  write();
  await waitFor(() => valuesOf("LogPrefix").every((text) => text === "(default)"), { timeoutMs: WAIT_MS });
}

/** Changes fields that require a restart and checks that both agents exit with the restart code. */
async function expectRestart({ logs, lab }: Fixture, fields: readonly FieldValue[]): Promise<void> {
  const exitCodes = new Map<string, number | undefined>();
  for (const host of HOSTS) void lab.agent(host).exited.then((code) => exitCodes.set(host, code));
  for (const log of logs) log.skipToEnd();
  write(felixConfiguration("default", fields));
  await waitFor(() => exitCodes.size === HOSTS.length, { timeoutMs: WAIT_MS }).catch((error: Error) => {
    throw new Error(
      `Not all agents exited for a restart: ${error.message}; exited: ${[...exitCodes.keys()].join(", ")}`,
    );
  });
  for (const [host, code] of exitCodes)
    if (code !== EXIT_RESTART)
      throw new Error(`The agent on ${host} exited with ${code ?? "a signal"}, expected ${EXIT_RESTART}`);
}

export const liveConfig: Scenario = {
  name: "live-config",
  summary: "Agents apply every FelixConfiguration field as documented, without a gap in enforcement",
  async run({ quick, progress }) {
    const lab = await startGuardedLab();
    const fixture: Fixture = { lab, logs: HOSTS.map((host) => new AgentLog(host)) };
    const pids = (): string => HOSTS.map((host) => lab.agent(host).pid).join();
    const groups = { none: 0, live: 0, graph: 0, restart: 0 };
    for (const field of FIELD_VALUES) groups[reloadModeOf(field)]++;
    try {
      const before = pids();
      const traffic = await startGuardedTraffic(lab);
      const live = FIELD_VALUES.filter((field) => reloadModeOf(field) === "live");
      const graph = FIELD_VALUES.filter((field) => reloadModeOf(field) === "graph");
      const restart = FIELD_VALUES.filter((field) => reloadModeOf(field) === "restart");
      const none = FIELD_VALUES.filter((field) => reloadModeOf(field) === "none");
      await changeAndRevert(fixture, [...live, ...none], "all live and ignored fields");
      progress(`${live.length} fields are live, ${none.length} have no effect here`);
      await changeAndRevert(fixture, graph, "all fields that rebuild the calculation graph");
      progress(`${graph.length} fields rebuild the calculation graph`);
      await checkPrecedence(fixture);
      if (!quick) await changeIndividually(fixture, [...live, ...graph], progress);
      await waitFor(() => traffic.report().every(({ sent }) => sent > 30), { timeoutMs: WAIT_MS });
      const { longestGapMs } = checkTraffic(traffic.report(), "While settings changed", MAX_GAP_MS);
      await traffic.stop();
      if (pids() !== before) throw new Error("An agent restarted unexpectedly");
      await expectRestart(fixture, restart);
      progress(`${restart.length} fields require a restart`);
      return {
        fields: FIELD_VALUES.length,
        ...groups,
        settings: Object.keys(FELIX_TABLE).length,
        leaked: 0,
        longestGapMs,
      };
    } catch (error) {
      throw new Error(`${lab.logs()}\n${(error as Error).message}`);
    } finally {
      await lab.stop();
    }
  },
};
