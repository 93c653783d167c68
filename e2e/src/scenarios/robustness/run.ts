import assert from "node:assert/strict";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { type Check, type Choices, waitFor } from "@bulrush/testkit";
import { nftGeneration, withNft } from "../../harness/lab/guarded-fixture.ts";
import { assertRulesetKept, type RulesetSnapshot, snapshotRuleset } from "../../harness/lab/ruleset-snapshot.ts";
import { SyncObserver } from "../../harness/lab/sync-observer.ts";
import type { Program } from "../../harness/program.ts";
import { type Exception, type History, validate } from "./history.ts";
import { Probes } from "./probes.ts";
import { type Replica, type Topology, TYPHA_NODES } from "./topology.ts";
import { flowsOf, nodeResources, OBJECTS } from "./workload.ts";

/** Timeout of each wait. It covers the agents' longest backoff and a loaded machine. */
const WAIT_MS = 150_000;
const POLL_MS = 40;
/** Number of consecutive sweeps that must show the latest versions at a checkpoint. */
const STABLE_SWEEPS = 3;
/** An agent that is killed may not have saved the changes of this last period. */
const UNSAVED_MS = 1000;

/** The state of each object of the workload. */
export type States = Readonly<Record<string, string>>;

/**
 * The operations that faults are made of. Each one records itself in the history.
 *
 * Invariant: `#visited` has every state that an object has had since all nodes converged. Random changes avoid those
 * states, so that at a checkpoint, packets tell the latest version from all that a node may still have.
 */
export class Run {
  readonly topology: Topology;
  readonly choices: Choices;
  readonly history: History = { writes: [], packets: [], checkpoints: [], exceptions: [], notes: [] };
  readonly figures = { skippedRounds: 0, admissions: 0, refusals: 0, worstAdmissionMs: 0 };
  states: States = {};
  /** The replica that the round's faults impair. */
  victim: Replica;
  /** Whether the victim is known to be out of date. */
  isVictimBehind = false;
  roundStartMs = 0;
  readonly #visited = new Set<string>();
  /** The processes that a fault has stopped. Any other exit fails the run. */
  readonly #stopped = new WeakSet<Program>();
  /** The exceptions that end at their nodes' next checkpoint. The others end with the round. */
  readonly #shortExceptions = new Set<Exception>();
  #probes: Probes | undefined;

  constructor(topology: Topology, choices: Choices) {
    this.topology = topology;
    this.choices = choices;
    this.victim = choices.pick(topology.replicas);
  }

  /** The replica that is not the victim. */
  get other(): Replica {
    return this.topology.replicas.find((replica) => replica !== this.victim) as Replica;
  }

  /** The nodes whose agents are running. */
  get liveNodes(): string[] {
    return this.topology.nodes.filter((node) => this.topology.cluster.agent(node).isRunning);
  }

  get probes(): Probes {
    return must(this.#probes, "the probes");
  }

  /** Everything that the scenario has written. */
  get resources(): Resource[] {
    const objects = Object.entries(this.states).flatMap(([object, state]) => OBJECTS[object]?.[state] ?? []);
    return [...nodeResources(this.topology.nodes), ...objects];
  }

  async start(): Promise<void> {
    const { cluster, datastore, nodes, replicas } = this.topology;
    this.record(Object.fromEntries(Object.keys(OBJECTS).map((object) => [object, statesOf(object)[0] ?? ""])));
    assert.deepEqual((await datastore.store.sync(this.resources)).problems, []);
    for (const replica of replicas) replica.start();
    // Otherwise the agents would begin the first fault with a long backoff.
    for (const replica of replicas)
      await waitFor(async () => (await replica.readiness()).ready, replica.program.whileRunning);
    for (const node of nodes) this.topology.startAgent(node);
    this.except(nodes, "drops");
    this.#probes = new Probes(cluster.network, nodes.flatMap(flowsOf), this.history.packets);
    await this.endRound();
  }

  async stop(): Promise<void> {
    this.#probes?.stop();
    await this.topology.stop();
  }

  note(text: string): void {
    this.history.notes.push({ atMs: performance.now(), text });
  }

  /** Like `waitFor`, but fails at once if a process exits by itself. */
  async until(description: string, check: Check, timeoutMs: number = WAIT_MS): Promise<void> {
    const onRetry = (): void => {
      for (const program of this.topology.programs) if (!this.#stopped.has(program)) program.assertRunning();
    };
    await waitFor(description, check, { timeoutMs, intervalMs: POLL_MS, onRetry });
  }

  /** Waits until every flow has been probed `sweeps` more times. A second has 25 sweeps. */
  async observe(sweeps: number): Promise<void> {
    const { probes } = this;
    const end = probes.sweeps + sweeps;
    await this.until(`${sweeps} sweeps`, () => probes.sweeps >= end);
  }

  /** Records new versions that the caller puts into the datastore. */
  record(states: States): void {
    for (const [object, state] of Object.entries(states)) {
      this.history.writes.push({ atMs: performance.now(), object, state });
      this.#visited.add(`${object} ${this.states[object]}`).add(`${object} ${state}`);
    }
    this.states = { ...this.states, ...states };
  }

  /** Writes the objects that are not in the given state yet. */
  async write(states: States): Promise<void> {
    const { datastore } = this.topology;
    for (const [object, state] of Object.entries(states)) {
      if (this.states[object] === state) continue;
      const [before = [], after = []] = [this.states[object] ?? "", state].map((each) => OBJECTS[object]?.[each]);
      const removed = before.filter(({ metadata }) => !after.some((kept) => kept.metadata.name === metadata.name));
      this.record({ [object]: state });
      // A restarted server accepts connections before it can store objects.
      await this.until(`the datastore stores ${object}`, async () => {
        for (const resource of removed) await datastore.delete(resource);
        for (const resource of after) await datastore.put(resource);
      });
    }
  }

  /** Gives each of `objects` a random new state, if it has one left. By default, the objects are random too. */
  async change(objects: readonly string[] = this.choices.some(Object.keys(OBJECTS), 3, 6)): Promise<void> {
    for (const object of objects) {
      const fresh = statesOf(object).filter((state) => !this.#visited.has(`${object} ${state}`));
      if (fresh.length > 0) await this.write({ [object]: this.choices.pick(fresh) });
    }
  }

  /** Creates or deletes a pod that no flow depends on. */
  async churn(): Promise<void> {
    await this.write({ job: this.states["job"] === "absent" ? "present" : "absent" });
    await this.observe(4);
  }

  /** Lets the agents reach only these replicas, and resets their connections to the others. */
  route(...reachable: readonly Replica[]): void {
    for (const replica of this.topology.replicas) {
      if (replica.isReachable === reachable.includes(replica)) continue;
      replica.isReachable = !replica.isReachable;
      this.note(`agents ${replica.isReachable ? "can" : "cannot"} reach ${replica.name}`);
      if (replica.isReachable) replica.front.restore();
      else replica.front.refuse();
    }
  }

  /** Moves the running agents to a replica, and then lets them reach both again. */
  async gather(replica: Replica): Promise<void> {
    this.route(replica);
    await this.waitForService([replica]);
    this.route(...this.topology.replicas);
  }

  /** Waits until each running agent that uses Typha has applied the stream of one of `replicas`. */
  async waitForService(replicas: readonly Replica[]): Promise<void> {
    for (const node of TYPHA_NODES.filter((each) => this.liveNodes.includes(each)))
      await this.until(`${replicas.map(({ name }) => name).join(" or ")} serves ${node}`, async () =>
        (await Promise.all(replicas.map((replica) => replica.serves(node).catch(() => false)))).includes(true),
      );
  }

  async stopAgent(node: string, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (signal === "SIGKILL") this.except([node], "rollback", performance.now() - UNSAVED_MS);
    await this.#stop(`the agent of ${node}`, this.topology.cluster.agent(node), signal);
  }

  startAgent(node: string): void {
    this.note(`start the agent of ${node}`);
    this.topology.startAgent(node);
  }

  async stopReplica(replica: Replica, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    replica.isTerminating = signal === "SIGTERM";
    await this.#stop(replica.name, replica.program, signal);
  }

  startReplica(replica: Replica): void {
    this.note(`start ${replica.name}`);
    replica.start();
  }

  async waitUntilReady(replica: Replica): Promise<void> {
    await this.until(`${replica.name} is ready`, async () => {
      const { ready, text } = await replica.readiness();
      assert.ok(ready, text);
    });
  }

  /** Waits until a replica is ready, and its full stream has exactly what the datastore has. */
  async waitUntilCurrent(replica: Replica): Promise<void> {
    const { cluster, datastore } = this.topology;
    await this.waitUntilReady(replica);
    const observer = new SyncObserver({ host: "127.0.0.1", port: replica.port, tls: cluster.tls.client });
    await this.until(`${replica.name} serves the datastore's contents`, async () => {
      await observer.waitForState(await datastore.expected(this.resources), 1000);
    }).finally(() => observer.stop());
  }

  /** Relaxes the validator for `nodes`, until their next checkpoint or until the end of the round. */
  except(
    nodes: readonly string[],
    allows: Exception["allows"],
    fromMs: number = performance.now(),
    isLong = false,
  ): void {
    const exception = { nodes, allows, fromMs, untilMs: Number.POSITIVE_INFINITY };
    this.history.exceptions.push(exception);
    if (!isLong) this.#shortExceptions.add(exception);
  }

  /** Runs `action`, and fails if a node writes to nftables meanwhile. The agent of `restarted` may empty its verdict cache. */
  async withoutKernelWrites(action: () => Promise<void>, restarted?: string): Promise<void> {
    const generations = (): number[] => this.topology.nodes.map((node) => nftGeneration(this.topology.cluster, node));
    // A checkpoint does not cover the objects that have no flow, so wait until the nodes are quiet.
    await this.until("the rulesets stop changing", async () => {
      const earlier = generations();
      await this.observe(10);
      assert.deepEqual(generations(), earlier);
    });
    const snapshot = (node: string): RulesetSnapshot => withNft(this.topology.cluster, node, snapshotRuleset);
    const snapshots = new Map(this.topology.nodes.map((node) => [node, snapshot(node)]));
    await action();
    await this.observe(10);
    for (const [node, before] of snapshots)
      assertRulesetKept(
        before,
        snapshot(node),
        node === restarted ? 1 : 0,
        `On ${node}, a fault that changed no object`,
      );
  }

  /** Waits until the running agents enforce the latest versions, and validates the history. */
  async converge(timeoutMs: number = WAIT_MS): Promise<void> {
    if (this.isVictimBehind) this.route(this.other);
    const nodes = this.liveNodes;
    const isCurrent = ({ flow, passed }: History["packets"][number]): boolean =>
      !nodes.includes(flow.node) || flow.allowedIn.includes(this.states[flow.object] ?? "") === passed;
    await this.observe(STABLE_SWEEPS);
    const startMs = performance.now();
    // After a timeout, the validator names what is wrong.
    await this.until(
      "the nodes converge",
      () => this.probes.recent(STABLE_SWEEPS).every(isCurrent) || performance.now() > startMs + timeoutMs,
      Number.POSITIVE_INFINITY,
    );
    const atMs = performance.now();
    this.history.checkpoints.push({ atMs, nodes });
    for (const exception of this.#shortExceptions)
      if (exception.nodes.every((node) => nodes.includes(node))) exception.untilMs = Math.min(exception.untilMs, atMs);
    assert.ok(validate(this.history).length === 0, "The history is invalid");
    if (nodes.length < this.topology.nodes.length) return;
    this.#visited.clear();
    for (const [object, state] of Object.entries(this.states)) this.#visited.add(`${object} ${state}`);
  }

  /** Waits until everything has recovered. */
  async endRound(): Promise<void> {
    const { replicas } = this.topology;
    this.route(...replicas);
    for (const replica of replicas) await this.waitUntilCurrent(replica);
    await this.waitForService(replicas);
    await this.converge();
    this.roundStartMs = performance.now();
    for (const exception of this.history.exceptions) exception.untilMs = Math.min(exception.untilMs, this.roundStartMs);
    this.victim = this.choices.pick(replicas);
  }

  async #stop(name: string, program: Program, signal: NodeJS.Signals): Promise<void> {
    this.note(`send ${signal} to ${name}`);
    program.assertRunning();
    this.#stopped.add(program);
    const code = await program.stop(signal);
    if (signal === "SIGTERM") assert.equal(code, 0, `The exit code of ${name} after SIGTERM is ${code}`);
  }
}

function statesOf(object: string): string[] {
  return Object.keys(OBJECTS[object] ?? {});
}
