/**
 * Runs every sequence of installs, restarts and removals of Bulrush and one other CNI installer. The models
 * describe what each installer does to the configuration directory; the agent's side is the production code.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import { tempDirectory } from "@bulrush/testkit";
import { type GatePlacement, placeGate, removeGate } from "./gated-copy.ts";
import { removeCniFiles } from "./remove-cni-files.ts";

const GATE = "bulrush-gate";
const PRIMARY = "10-primary.conflist";
const MULTUS = "00-multus.conf";
const COPY = "10-primary-bulrush-gate.conflist";
const ISTIO_OWNED = "02-istio-cni.conflist";
const DEFAULTS = loadFelixConfig({ env: {}, fileText: undefined, fileName: "" }).values;

interface Config {
  readonly type?: string;
  readonly plugins?: readonly Config[];
  readonly delegates?: readonly Config[];
  readonly clusterNetwork?: string;
  readonly cniVersion?: string;
  readonly name?: string;
  readonly isOutdated?: boolean;
}

/** The content of a node's CNI directories. */
interface Files {
  readonly configs: Readonly<Record<string, Config>>;
  readonly executables: readonly string[];
}

/** flannel, kindnet and aws-node write this from a template at each start, and drop what others added. */
const TEMPLATE: Config = {
  cniVersion: "0.3.1",
  name: "pods",
  plugins: [{ type: "primary", isOutdated: false }, { type: "portmap" }],
};

/** A node's CNI directories. */
class Host {
  readonly config: FelixConfig;

  constructor(root: string) {
    const [CNIConfDir, CNIBinDir] = [join(root, "conf"), join(root, "bin")];
    this.config = { ...DEFAULTS, CNIConfDir, CNIBinDir, CNIGateFile: join(root, "gate") };
    for (const path of [CNIConfDir, CNIBinDir]) mkdirSync(path);
  }

  save(): Files {
    const configs = Object.fromEntries(this.names().map((name) => [name, this.read(name)]));
    return { configs, executables: readdirSync(this.config.CNIBinDir).sort() };
  }

  restore({ configs, executables }: Files): void {
    for (const name of this.names()) rmSync(this.path(name));
    for (const type of readdirSync(this.config.CNIBinDir))
      if (!executables.includes(type)) rmSync(this.executable(type));
    for (const type of executables) writeFileSync(this.executable(type), "");
    for (const [name, content] of Object.entries(configs)) {
      this.write(name, content);
      // The next change must be later, whatever the resolution of the file system's clock.
      utimesSync(this.path(name), 1, 1);
    }
  }

  executable(type: string): string {
    return join(this.config.CNIBinDir, type);
  }

  path(name: string): string {
    return join(this.config.CNIConfDir, name);
  }

  names(): string[] {
    return readdirSync(this.config.CNIConfDir).sort();
  }

  read(name: string): Config {
    return JSON.parse(readFileSync(this.path(name), "utf8"));
  }

  write(name: string, config: Config): void {
    writeFileSync(this.path(name), JSON.stringify(config));
  }

  /** Changes the primary network's settings, which makes every copy of them outdated. */
  rewritePrimary(): void {
    const text = JSON.stringify(this.save()).replaceAll('"isOutdated":false', '"isOutdated":true');
    this.restore(JSON.parse(text));
    this.write(PRIMARY, TEMPLATE);
  }

  /** Removes a plugin from a list, and with `isAppended` adds it at the end. */
  edit(name: string, type: string, isAppended: boolean): void {
    const config = this.read(name);
    const others = config.plugins?.filter((plugin) => plugin.type !== type) ?? [];
    this.write(name, { ...config, plugins: isAppended ? [...others, { type }] : others });
  }

  /** Returns the plugins that the runtime calls for a new pod. Throws if a file is missing. */
  calls(config = this.read(this.names()[0] ?? "")): Config[] {
    if (config.plugins !== undefined) return config.plugins.flatMap((plugin) => this.calls(plugin));
    const { clusterNetwork, delegates = [] } = config;
    const inner = clusterNetwork === undefined ? delegates : [this.read(basename(clusterNetwork))];
    return [config, ...inner.flatMap((delegate) => this.calls(delegate))];
  }
}

/** Istio has moved to the copy, but its entry is before the gate, which hides that move until Istio restarts. */
const HIDDEN_MOVE = ["other", "copy", "other", "copy"];

/** The agent makes no copy of a file that has Istio's entry, but release 0.2.0 keeps one that it finds. */
const ISTIO_HISTORIES = [[], ["other", "copy"], [...HIDDEN_MOVE, "other"]];

/** `picked` is the file that a running installer took for the primary network. */
interface Installer {
  readonly type: string;
  /** Whether a change of the primary network takes effect only when the installer restarts. */
  readonly isStatic?: boolean;
  /** Whether it writes a file of its own that sorts first, so that it reaches the gate only if it picked the copy. */
  readonly hasOwnFile?: boolean;
  /** The sequences of events on the node before the agent starts. The default is a new node. */
  readonly histories?: readonly string[][];
  /** Whether its pod can be replaced without `stop`. */
  readonly canLeaveFiles?: boolean;
  /** Returns `picked`. */
  start(host: Host): string;
  /** Reacts to changes in the directory, and returns `picked`. */
  react?(host: Host, picked: string): string;
  /** Undoes the installer's changes to the configurations, as when its pod ends. */
  stop(host: Host, picked: string): void;
}

/** Multus takes the first file whose name does not start with `ownPrefix`. */
function multus(ownPrefix: string, refer: (host: Host, picked: string) => Config): Installer {
  return {
    type: "multus",
    hasOwnFile: true,
    canLeaveFiles: true,
    start(host) {
      const picked = host.names().find((name) => !name.startsWith(ownPrefix)) ?? "";
      host.write(MULTUS, { cniVersion: "0.3.1", name: "outer", type: "multus", ...refer(host, picked) });
      return picked;
    },
    stop: (host) => rmSync(host.path(MULTUS)),
  };
}

/** Istio adds its plugin to the first file, and waits if that disappears. Older versions move on to the new first file. */
function istio(followsFirst: boolean): Installer {
  const first = (host: Host): string => host.names()[0] ?? "";
  return {
    type: "istio-cni",
    canLeaveFiles: true,
    start(host) {
      host.edit(first(host), "istio-cni", true);
      return first(host);
    },
    react(host, previous) {
      const picked = followsFirst ? first(host) : previous;
      if (!existsSync(host.path(picked))) return picked;
      const isListed = host.read(picked).plugins?.some(({ type }) => type === "istio-cni");
      if (isListed !== true) host.edit(picked, "istio-cni", true);
      return picked;
    },
    stop(host, picked) {
      if (existsSync(host.path(picked))) host.edit(picked, "istio-cni", false);
    },
  };
}

/** With `istioOwnedCNIConfig`, Istio keeps its own copy of the first other file, and rewrites it until it sorts first. */
const ISTIO_WITH_OWN_FILE: Installer = {
  type: "istio-cni",
  hasOwnFile: true,
  canLeaveFiles: true,
  start: (host) => host.names().find((name) => name !== ISTIO_OWNED) ?? "",
  react(host, picked) {
    if (!existsSync(host.path(picked))) return picked;
    host.write(ISTIO_OWNED, host.read(picked));
    host.edit(ISTIO_OWNED, "istio-cni", true);
    return picked;
  },
  stop: (host) => rmSync(host.path(ISTIO_OWNED)),
};

const THICK_MULTUS = multus("00-multus", (_, picked) => ({ clusterNetwork: `/host/etc/cni/net.d/${picked}` }));

const INSTALLERS: Record<string, Installer> = {
  "Multus's thin plugin": { ...multus(MULTUS, (host, picked) => ({ delegates: [host.read(picked)] })), isStatic: true },
  "Multus's thick plugin": THICK_MULTUS,
  "istio-cni with its own file": ISTIO_WITH_OWN_FILE,
  "istio-cni": { ...istio(false), histories: ISTIO_HISTORIES },
  "an older istio-cni": { ...istio(true), histories: ISTIO_HISTORIES },
  "linkerd-cni": {
    type: "linkerd-cni",
    start: () => "",
    react(host) {
      for (const name of host.names())
        if (host.read(name).plugins?.at(-1)?.type !== "linkerd-cni") host.edit(name, "linkerd-cni", true);
      return "";
    },
    stop(host) {
      for (const name of host.names()) host.edit(name, "linkerd-cni", false);
    },
  },
};

/** Copies the primary network with all of its plugins, and appends the gate. */
function copyPrimary(host: Host): void {
  const original = host.read(PRIMARY);
  const gate = { type: GATE, gateFile: host.config.CNIGateFile };
  host.write(COPY, { ...original, plugins: [...(original.plugins ?? []), gate] });
  writeFileSync(host.executable(GATE), "");
}

const EVENTS = [
  "enable",
  "disable",
  "uninstall",
  "start other",
  "restart other",
  "remove other",
  "rewrite primary",
] as const;
type Event = (typeof EVENTS)[number];

/** Everything that determines a node's future, so that equal states need to be explored only once. */
interface State {
  files: Files;
  /** Undefined while the other installer is not installed. */
  picked: string | undefined;
  isEnabled: boolean;
  /** Whether Multus has created a pod with the gate. */
  isGateCached: boolean;
}

function stateAfter(host: Host, installer: Installer, history: readonly string[]): State {
  host.restore({ configs: { [PRIMARY]: TEMPLATE }, executables: ["portmap", "primary"] });
  let picked: string | undefined;
  for (const step of history) {
    if (step === "other") picked = install(host, installer);
    else copyPrimary(host);
    if (picked !== undefined) picked = installer.react?.(host, picked) ?? picked;
  }
  return { files: host.save(), picked, isEnabled: false, isGateCached: false };
}

function install(host: Host, installer: Installer): string {
  writeFileSync(host.executable(installer.type), "");
  return installer.start(host);
}

/** Applies an event, lets both installers react, checks the result and returns it. */
async function next(host: Host, installer: Installer, previous: State, event: Event): Promise<State> {
  const state = { ...previous };
  host.restore(state.files);
  if (event === "enable") {
    writeFileSync(host.executable(GATE), "");
    state.isEnabled = true;
  } else if (event === "disable" || event === "uninstall") {
    await (event === "disable" ? removeGate(host.config) : removeCniFiles(host.config));
    state.isEnabled = false;
  } else if (event === "rewrite primary") host.rewritePrimary();
  else {
    const isStopped = event !== "start other" || installer.canLeaveFiles !== true;
    if (isStopped && state.picked !== undefined) installer.stop(host, state.picked);
    rmSync(host.executable(installer.type), { force: true });
    state.picked = event === "remove other" ? undefined : install(host, installer);
  }

  const placement = await settle(host, installer, state);
  const isGated = placement?.state === "added";
  const isInstalled = state.picked !== undefined;
  state.isGateCached = isInstalled && installer.type === "multus" && (state.isGateCached || isGated);

  const calls = host.calls();
  const types = calls.map(({ type = "" }) => type);
  const expected = ["primary", "portmap", ...(isInstalled ? [installer.type] : []), ...(isGated ? [GATE] : [])];
  assert.deepEqual(types.toSorted(), expected.toSorted());
  for (const type of types) assert.ok(state.files.executables.includes(type), `${type} is missing`);
  if (state.isGateCached) assert.ok(state.files.executables.includes(GATE), "Multus cannot delete its pods");
  if (state.isEnabled && !isGated) {
    assert.equal(placement?.state, "aside");
    const maintainsOriginal = installer.type === "istio-cni" && state.picked === PRIMARY;
    assert.ok(
      isInstalled && (installer.hasOwnFile === true || maintainsOriginal),
      "The gate steps aside without a reason",
    );
  }
  if (isInstalled && installer === ISTIO_WITH_OWN_FILE) assert.equal(host.names()[0], ISTIO_OWNED);
  if (event === "disable" || event === "uninstall") {
    const isMaintainedByOther = state.picked === COPY && installer.hasOwnFile !== true;
    const left = host.names().filter((name) => name.includes(GATE));
    assert.deepEqual(left, isMaintainedByOther ? [COPY] : []);
  }
  // Once the gate is off, nothing updates the file that Istio keeps using.
  const mayBeOutdated =
    (installer.isStatic === true && isInstalled) || (installer.type === "istio-cni" && !state.isEnabled);
  if (!mayBeOutdated) assert.equal(calls.find(({ type }) => type === "primary")?.isOutdated, false);
  return state;
}

/** Runs both installers in turn until neither changes a file, and updates `state`. */
async function settle(host: Host, installer: Installer, state: State): Promise<GatePlacement | undefined> {
  for (let round = 0; round < 4; round++) {
    const before = host.save();
    if (state.picked !== undefined) state.picked = installer.react?.(host, state.picked) ?? state.picked;
    const between = host.save();
    const placement = state.isEnabled ? await placeGate(host.config, () => {}) : undefined;
    state.files = host.save();
    if (isDeepStrictEqual([before, between], [between, state.files])) return placement;
  }
  return assert.fail("The directory keeps changing");
}

describe("the gate beside another CNI installer", { timeout: 120_000 }, () => {
  for (const [title, installer] of Object.entries(INSTALLERS))
    test(`calls every plugin once in any order of events with ${title}`, async () => {
      const host = new Host(tempDirectory());
      const { histories = [[]] } = installer;
      const queue = histories.map((history) => ({
        state: stateAfter(host, installer, history),
        path: history,
        // An upgraded node first runs the new agent or its cleanup.
        events: history.length === 0 ? [...EVENTS] : EVENTS.slice(0, 3),
      }));
      const seen = new Set<string>();
      for (const { events, path, state } of queue)
        for (const event of events) {
          const result = await next(host, installer, state, event).catch((cause: unknown) => {
            throw new Error(`After ${[...path, event].join(", ")}: ${String(cause)}`, { cause });
          });
          const key = JSON.stringify(result);
          if (!seen.has(key)) queue.push({ state: result, path: [...path, event], events: [...EVENTS] });
          seen.add(key);
        }
    });

  async function gatedBehindThickMultus(): Promise<Host> {
    const host = new Host(tempDirectory());
    const enabled = await next(host, THICK_MULTUS, stateAfter(host, THICK_MULTUS, []), "enable");
    await next(host, THICK_MULTUS, enabled, "start other");
    return host;
  }

  test("lets the primary network be replaced after an uninstall", async () => {
    const host = await gatedBehindThickMultus();
    await removeCniFiles(host.config);
    rmSync(host.path(PRIMARY));
    host.write("20-successor.conflist", { ...TEMPLATE, plugins: [{ type: "successor" }] });
    THICK_MULTUS.start(host);
    assert.deepEqual(host.calls().slice(1), [{ type: "successor" }]);
  });

  test("returns Multus to a primary network that was restarting during the uninstall", async () => {
    const host = await gatedBehindThickMultus();
    rmSync(host.path(PRIMARY));
    await removeCniFiles(host.config);
    host.write(PRIMARY, TEMPLATE);
    assert.deepEqual(host.calls().slice(1), TEMPLATE.plugins);
  });

  test("still calls Istio after an uninstall if the copy does not show that Istio picked it", async () => {
    const host = new Host(tempDirectory());
    stateAfter(host, istio(false), HIDDEN_MOVE);
    await removeCniFiles(host.config);
    assert.deepEqual(
      host.calls().map(({ type }) => type),
      ["primary", "portmap", "istio-cni"],
    );
  });

  for (const order of [
    ["start other", "enable"],
    ["enable", "start other"],
  ] as const)
    test(`starts pods if Istio is removed while the agent is down, after ${order.join(", ")}`, async () => {
      const host = new Host(tempDirectory());
      const installer = istio(false);
      let state = stateAfter(host, installer, []);
      for (const event of order) state = await next(host, installer, state, event);
      installer.stop(host, state.picked ?? assert.fail("Istio is not running"));
      rmSync(host.executable("istio-cni"));
      const called = host.calls().filter(({ type }) => type !== GATE);
      assert.deepEqual(called, TEMPLATE.plugins);
    });

  // A mesh's uninstaller cleans the file that it picked at its start, and deletes its executable.
  for (const picked of [PRIMARY, COPY])
    for (const steps of [
      ["clean", "delete"],
      ["clean", "pass", "delete"],
      ["delete", "clean"],
    ])
      test(`leaves out a plugin that was uninstalled from ${picked}, after ${steps.join(", ")}`, async () => {
        const host = new Host(tempDirectory());
        const pass = async (): Promise<void> => {
          await placeGate(host.config, () => {});
          host.restore(host.save());
        };
        const types = (): unknown[] => host.calls().map(({ type }) => type);
        host.restore({ configs: { [PRIMARY]: TEMPLATE }, executables: ["mesh", "portmap", "primary"] });
        host.edit(PRIMARY, "mesh", true);
        await pass();
        host.edit(COPY, "mesh", true);
        await pass();
        assert.deepEqual(types(), ["primary", "portmap", GATE, "mesh"]);
        for (const step of steps)
          if (step === "clean") host.edit(picked, "mesh", false);
          else if (step === "delete") rmSync(host.executable("mesh"));
          else await pass();
        await pass();
        assert.deepEqual(types(), ["primary", "portmap", GATE]);
        await removeGate(host.config);
        assert.deepEqual([host.names(), types()], [[PRIMARY], ["primary", "portmap"]]);
      });

  test("keeps a plugin that both files list, although its executable is missing", async () => {
    const host = new Host(tempDirectory());
    host.restore({ configs: { [PRIMARY]: TEMPLATE }, executables: ["mesh", "portmap", "primary"] });
    host.edit(PRIMARY, "mesh", true);
    await placeGate(host.config, () => {});
    host.edit(COPY, "mesh", true);
    rmSync(host.executable("mesh"));
    await placeGate(host.config, () => {});
    assert.ok(host.calls().some(({ type }) => type === "mesh"));
  });

  test("does not hide Istio's plugin if its executable is in another directory", async () => {
    const host = new Host(tempDirectory());
    stateAfter(host, istio(false), ["other"]);
    rmSync(host.executable("istio-cni"));
    await placeGate(host.config, () => {});
    assert.deepEqual(host.names(), [PRIMARY]);
  });
});
