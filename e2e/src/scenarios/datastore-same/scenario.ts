import assert from "node:assert/strict";
import { seededRandom, systemClock } from "@bulrush/base";
import { type DatastoreDriver, openDatastore } from "@bulrush/datastore";
import { convertResources, withOwnedAddresses } from "@bulrush/convert";
import { applyDefaults, CALICO_V3, plainValue, type Resource } from "@bulrush/model";
import { Choices, waitFor } from "@bulrush/testkit";
import { contentsOf } from "../../harness/lab/contents.ts";
import { LabNetwork } from "../../harness/lab/network.ts";
import { NAMESPACES } from "../../harness/random/vocabulary.ts";
import { DIFFERENCES, expectedStateFor, type State, withoutBuiltIns } from "./modes.ts";
import { ChangeScript } from "./script.ts";
import { CLUSTER, type ComparedStore, startStores } from "./stores.ts";
import { diffStates, View, VIEW_TYPES, type ViewType, viewName } from "./view.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";

const CLOCK = systemClock({ keepAlive: true });
/** Maximum number of resources that one step changes concurrently. */
const BATCH = 4;
const CHECK_EVERY = 25;
/** Convergence timeout. It allows for server restarts and for watches of kinds that are not installed. */
const SETTLE_MS = 90_000;
const QUICK_STEPS = 75;
const STEPS = 1000;

/** A datastore and the current state of each syncer that watches it. */
interface WatchedStore {
  readonly store: ComparedStore;
  readonly views: readonly View[];
  readonly stop: () => Promise<void>;
}

function watchStore(store: ComparedStore, driver: DatastoreDriver): WatchedStore {
  const views = VIEW_TYPES.map((type) => new View(driver, CLOCK, type));
  const stop = async (): Promise<void> => {
    for (const view of views) await view.stop();
  };
  return { store, views, stop };
}

/** Starts new syncers on a new driver, so that their state comes from a list instead of watch events. */
async function watchWithNewDriver(store: ComparedStore): Promise<WatchedStore> {
  const driver = await openDatastore(store.config, { clock: CLOCK });
  const { views, stop } = watchStore(store, driver);
  return { store, views, stop: () => stop().then(() => driver.close()) };
}

/** Returns the baseline for comparisons: the state of each syncer after a fresh read of the file datastore. */
async function readBaseline(file: ComparedStore): Promise<readonly State[]> {
  const { views, stop } = await watchWithNewDriver(file);
  await waitFor(() => views.every(({ isInSync }) => isInSync));
  await stop();
  return views.map(({ state }) => state);
}

/** Generated resource kinds that the felix syncer does not watch. */
const NON_FELIX_KINDS: ReadonlySet<string> = new Set(["BGPFilter", "BlockAffinity", "CalicoNodeStatus"]);
const CLUSTER_INFORMATION: Resource = {
  apiVersion: CALICO_V3,
  kind: "ClusterInformation",
  metadata: { name: "default" },
  spec: { ...CLUSTER, datastoreReady: true },
};

/** Returns the state that the felix syncer must emit for a file datastore with these resources. */
function felixStateOf(resources: readonly Resource[]): State {
  const known = resources.filter(({ kind }) => !NON_FELIX_KINDS.has(kind));
  const { updates } = withOwnedAddresses(convertResources(known.map(applyDefaults)).updates);
  return new Map(updates.map(({ path, value }) => [path, contentsOf(value && plainValue(value))]));
}

async function run({ seed, quick, steps, progress }: ScenarioOptions): Promise<ScenarioFigures> {
  progress(`seed ${seed}`);
  const network = new LabNetwork();
  const { stores, file, interrupt, stop } = await startStores();
  const script = new ChangeScript(new Choices(seededRandom(seed)));
  const watched = stores.map((store) => watchStore(store, store.driver));
  const used = new Set<(typeof DIFFERENCES)[number]>();
  let keys = 0;
  const check = async (step: number, all: readonly WatchedStore[]): Promise<void> => {
    const baseline = await readBaseline(file);
    const missing = diffStates(baseline[0] as State, felixStateOf([...script.resources, CLUSTER_INFORMATION]));
    assert.deepEqual(
      missing,
      [],
      `The file datastore does not match the written resources after step ${step} (seed ${seed})`,
    );
    const differences = (): string[] =>
      all.flatMap(({ store, views }) =>
        views.flatMap((view, i) => {
          const expected = expectedStateFor(store.mode, baseline[i] as State, used);
          const found = diffStates(withoutBuiltIns(store.mode, view.state), expected);
          const problems = view.isInSync ? found : ["is not in sync", ...found];
          return problems.map((text) => `${store.name}, ${viewName(VIEW_TYPES[i] as ViewType)}: ${text}`);
        }),
      );
    const agree = (): void => assert.deepEqual(differences().slice(0, 10), []);
    await waitFor(`the datastores agree after step ${step} (seed ${seed})`, agree, { timeoutMs: SETTLE_MS });
    keys = baseline.reduce((sum, state) => sum + state.size, 0);
    progress(`step ${step}: ${script.resources.length} resources, ${keys} keys of ${baseline.length} syncers match`);
  };
  const apply = async (changes: Parameters<ComparedStore["apply"]>[0]): Promise<void> => {
    await Promise.all(stores.map((store) => store.apply(changes)));
  };
  // Create the namespaces first, because Kubernetes rejects objects in a namespace that does not exist.
  const initial = script.initialChanges();
  await apply(initial.slice(0, NAMESPACES.length));
  await apply(initial.slice(NAMESPACES.length));
  await check(0, watched);
  const count = steps ?? (quick ? QUICK_STEPS : STEPS);
  let changes = 0;
  for (let step = 1; step <= count; step++) {
    const next = script.next(BATCH);
    changes += next.length;
    await apply(next);
    if (step === Math.floor(count / 2)) {
      progress(`step ${step}: restarting and compacting etcd and the API server`);
      await interrupt();
    }
    if (step % CHECK_EVERY === 0 || step === count) await check(step, watched);
  }
  const relisted = await Promise.all(stores.map(watchWithNewDriver));
  await check(count, relisted);
  const unused = DIFFERENCES.filter((difference) => !used.has(difference)).map(({ reason }) => reason);
  assert.deepEqual(unused, [], "These listed differences between datastores never occurred");
  for (const watchedStore of [...watched, ...relisted]) await watchedStore.stop();
  await stop();
  network.close();
  return { seed, steps: count, changes, stores: stores.length, syncers: VIEW_TYPES.length, keys };
}

export const datastoreSame: Scenario = {
  name: "datastore-same",
  summary: "Syncers emit the same state for random writes to the file, etcd and Kubernetes datastores",
  needsKube: true,
  run,
};
