import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "../../harness/real-cluster/deadline.ts";
import { buildArchive } from "../../harness/real-cluster/images.ts";
import { echoProgram } from "../../harness/real-cluster/tools.ts";
import { CALL_TIMEOUT, chart, controller, IMAGE, job, RELEASE_LABEL, surroundings } from "./manifests.ts";
import { EXTERNAL, startOutside } from "./outside.ts";
import { deletePods } from "./platform.ts";
import {
  type Call,
  CALLS,
  describeCall,
  HOOK,
  isJob,
  LONG_LIVED,
  namedTarget,
  NEXT_VERSION,
  ONE_WAY,
  SPARE_PORT,
  type Workload,
  workloadOf,
  WORKLOADS,
} from "./shop.ts";

interface Pod {
  readonly metadata: { name: string; namespace: string; labels: Record<string, string>; deletionTimestamp?: string };
  readonly status: { podIPs: { ip: string }[]; containerStatuses?: [{ ready: boolean }] };
}

/** The outcomes of the echo program. */
type Outcome = "open" | "dropped" | "refused";
const OUTCOMES: Record<Outcome, RegExp> = { open: /^open$/, dropped: /^timeout$/, refused: /connection refused$/ };
/** A call counts as dropped after this time. */
export const DROP_TIMEOUT = "3s";
/** How many one-way datagrams each pod sends at a time. */
const DATAGRAMS = 5;

/** Runs the workloads and the external hosts, and makes calls from inside their containers. */
export class Application {
  readonly #cluster: Cluster;
  readonly #servers: Workload[] = WORKLOADS.filter(({ id }) => !isJob(id));
  #release = 0;
  #runs = 0;
  #pods: readonly Pod[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Starts the external hosts, and installs the first release. Needs a pod network. */
  async install(): Promise<void> {
    await Promise.all([this.importImage(), startOutside(this.#cluster.controlPlane, SPARE_PORT)]);
    await this.#cluster.apply(...surroundings(++this.#release));
    await this.#helm("install");
    await this.waitUntilReady();
  }

  /** Loads the application's image on every node. */
  async importImage(): Promise<void> {
    const files = { "/echo": await echoProgram() };
    await this.#cluster.importImage(await buildArchive("echo", IMAGE, files, ['--entrypoint=["/echo"]']));
  }

  /** Starts {@link NEXT_VERSION} beside the first version, behind the same Service. */
  async shipNextVersion(): Promise<void> {
    progress(`Starting ${NEXT_VERSION.id}`);
    this.#servers.push(NEXT_VERSION);
    await this.#cluster.apply(controller(NEXT_VERSION, this.#release));
    await this.#waitForPods();
  }

  /** Replaces every pod by one of the next release. Asserts that the calls of the chart's hook succeed. */
  async upgrade(): Promise<void> {
    const cluster = this.#cluster;
    const release = ++this.#release;
    await this.#helm("upgrade");
    assert.match(await this.#finishJob(HOOK, release), /^open(?:\nopen)*$/, "A call of the hook failed");
    const shipped = this.#servers.filter((workload) => !WORKLOADS.includes(workload));
    await cluster.apply(...surroundings(release), ...shipped.map((workload) => controller(workload, release)));
    await deletePods(cluster, "--all-namespaces", `--selector=${RELEASE_LABEL}=${release - 1}`);
    await this.waitUntilReady();
  }

  /**
   * Waits until the pods of the current release are ready, and their Services lead to them. Only calls can show the
   * latter. If policy denies one of them, the record has the denial.
   */
  async waitUntilReady(): Promise<void> {
    await this.#waitForPods();
    await this.#cluster.waitForDns();
    const calls = CALLS.filter(
      ({ from, to, via }) => !isJob(from) && !(to in EXTERNAL) && (via === "name" || via === "node-port"),
    ).filter((call) => call !== LONG_LIVED);
    const check = (): Promise<void> => this.expect("open", calls, DROP_TIMEOUT);
    await waitFor("kube-proxy and CoreDNS to know the pods", check, CLUSTER_WAIT);
  }

  /** Makes each call once, from every pod of its source, and asserts the outcome. */
  async expect(outcome: Outcome, calls: readonly Call[], timeout?: string): Promise<void> {
    const limit = timeout ?? (outcome === "dropped" ? DROP_TIMEOUT : CALL_TIMEOUT);
    const failures: string[] = [];
    const callFrom = async (from: string, pod: Pod | undefined): Promise<void> => {
      const attempts = calls
        .filter((call) => call.from === from)
        .flatMap((call) => this.#targetsOf(call, pod).map((target) => ({ call, target })));
      const lines = (await this.#run(from, pod, ["call", limit, ...attempts.map(({ target }) => target)])).split("\n");
      for (const [index, { call, target }] of attempts.entries())
        if (!OUTCOMES[outcome].test(lines[index] ?? ""))
          failures.push(`${describeCall(call)} (${pod?.metadata.name ?? from} to ${target}): ${lines[index]}`);
    };
    const sources = new Set(calls.map(({ from }) => from));
    const { jobs = [], running = [] } = Object.groupBy(sources, (from) => (isJob(from) ? "jobs" : "running"));
    await Promise.all(
      running.flatMap((from) => {
        const pods = from in EXTERNAL ? [undefined] : this.#podsOf(from);
        assert.ok(pods.length > 0, `${from} has no pods`);
        return pods.map((pod) => callFrom(from, pod));
      }),
    );
    // A Job's first packet passes only if the server's agent has had the CPU time to learn of the Job's pod.
    // An exec in every pod at once takes all the cores of a small machine, so the Jobs start afterwards.
    for (const from of jobs) await callFrom(from, undefined);
    assert.ok(failures.length === 0, `These connections were not ${outcome}:\n${failures.join("\n")}`);
  }

  /** Sends the one-way datagrams, and waits until their receiver has logged every one. */
  async expectDelivered(): Promise<void> {
    const [{ metadata } = assert.fail()] = this.#podsOf(ONE_WAY.to);
    const received = async (): Promise<number> =>
      (await this.#cluster.kubectl("logs", "--namespace=shop", metadata.name)).match(/^hello$/gm)?.length ?? 0;
    const senders = this.#podsOf(ONE_WAY.from);
    const expected = (await received()) + senders.length * DATAGRAMS;
    const targets = Array.from({ length: DATAGRAMS }, () => `send/${namedTarget(ONE_WAY)}`);
    await Promise.all(senders.map((pod) => this.#run(ONE_WAY.from, pod, ["call", CALL_TIMEOUT, ...targets])));
    await waitFor("the one-way datagrams", async () => assert.equal(await received(), expected), CLUSTER_WAIT);
  }

  /** Opens the long-lived connection, runs `action`, and asserts that the connection still works. */
  whileConnected<T>(action: () => Promise<T>): Promise<T> {
    const [pod = assert.fail()] = this.#podsOf(LONG_LIVED.from);
    const command = [...execArguments(pod, "--stdin"), "hold", ...this.#targetsOf(LONG_LIVED, pod)];
    return holdConnection(this.#cluster, command, action);
  }

  /** Helm waits for the chart's hook, but not for its workloads. */
  async #helm(command: "install" | "upgrade"): Promise<void> {
    const { controlPlane } = this.#cluster;
    progress(`helm ${command}: release ${this.#release} of the shop`);
    mkdirSync(join(controlPlane.directory, "shop-chart/templates"), { recursive: true });
    for (const [path, text] of Object.entries(chart(this.#release))) controlPlane.write(`shop-chart/${path}`, text);
    await controlPlane.shell(`helm ${command} shop ./shop-chart --namespace shop --timeout ${DEADLINE_SECONDS}s`);
  }

  async #waitForPods(): Promise<void> {
    const cluster = this.#cluster;
    const areReady = async (): Promise<void> => {
      const { items } = await cluster.get<{ items: Pod[] }>(
        "pods",
        "-A",
        `--selector=${RELEASE_LABEL}=${this.#release}`,
      );
      this.#pods = items.filter(
        ({ metadata, status }) => !metadata.deletionTimestamp && status.containerStatuses?.[0].ready,
      );
      for (const { id, kind, replicas = 1 } of this.#servers)
        assert.equal(
          this.#podsOf(id).length,
          kind === "DaemonSet" ? cluster.nodes.length : replicas,
          `${id} is not ready`,
        );
    };
    await waitFor("the pods", areReady, CLUSTER_WAIT);
  }

  #podsOf(id: string): Pod[] {
    const labels = Object.entries(workloadOf(id).labels);
    return this.#pods.filter(
      ({ metadata }) =>
        id.startsWith(`${metadata.namespace}/`) && labels.every(([name, value]) => metadata.labels[name] === value),
    );
  }

  #targetsOf(call: Call, source: Pod | undefined): string[] {
    const { from, to, protocol, port, via } = call;
    if (via === "name") return [`${protocol}/${namedTarget(call)}`];
    if (via === "node-port")
      return this.#cluster.nodes.map(
        ({ addresses }) => `${protocol}/${addresses[0]}:${workloadOf(to).nodePort?.port}/${EXTERNAL[from]?.[0]}`,
      );
    const addresses =
      EXTERNAL[to] ?? this.#podsOf(to).flatMap((pod) => (pod === source ? [] : pod.status.podIPs.map(({ ip }) => ip)));
    const hosts = addresses.filter((address) => isIPv6(address) === (via === "ipv6"));
    assert.ok(hosts.length > 0, `${to} has no ${via} address`);
    return hosts.map((host) => `${protocol}/${via === "ipv6" ? `[${host}]` : host}:${port}`);
  }

  async #run(from: string, pod: Pod | undefined, args: readonly string[]): Promise<string> {
    if (pod !== undefined) return this.#cluster.kubectl(...execArguments(pod), ...args);
    if (from in EXTERNAL) return this.#cluster.controlPlane.run([await echoProgram(), ...args]);
    // A CronJob numbers its Jobs by the minutes since 1970. The hook's low numbers belong to the chart's releases.
    const run = (from === HOOK ? 100 : 30_000_000) + ++this.#runs;
    await this.#cluster.apply(job(from, run, this.#release, args));
    return this.#finishJob(from, run);
  }

  /** Waits for a Job, and returns its output. Helm leaves a hook's Job behind; any other is deleted with its pod. */
  async #finishJob(id: string, run: number): Promise<string> {
    const object = ["--namespace=shop", `${id.replace("shop/", "job/")}-${run}`];
    await this.#cluster.wait("condition=Complete", ...object);
    const output = await this.#cluster.kubectl("logs", ...object);
    if (id !== HOOK) await this.#cluster.kubectl("delete", "--cascade=foreground", ...object);
    return output;
  }
}

/**
 * Runs `action` while a connection is open, and asserts that the connection still works afterwards.
 *
 * @param command The arguments of kubectl that run `echo hold` in a pod.
 */
export async function holdConnection<T>(
  cluster: Cluster,
  command: readonly string[],
  action: () => Promise<T>,
): Promise<T> {
  const holder = execa(cluster.controlPlane.enter, ["kubectl", ...command], { reject: false });
  await Promise.race([once(holder.stdout, "data"), holder]);
  const result = await action().finally(() => holder.stdin.end());
  const { stdout, stderr } = await holder;
  assert.equal(stdout, "open\nopen", `The long-lived connection failed: ${stdout} ${stderr}`);
  return result;
}

function execArguments({ metadata }: Pod, ...flags: string[]): string[] {
  return ["exec", ...flags, `--namespace=${metadata.namespace}`, metadata.name, "--", "/echo"];
}
