/** The setup that the `processes` and `scale` benchmarks share: an API server with a workload, and the stacks. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import pMap from "p-map";
import { ADMIN_TOKEN } from "../../harness/kube/kube-files.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { prepareLab } from "../../harness/lab/enter.ts";
import { mountTmpfs } from "../../harness/lab/posix.ts";
import { CRDS } from "../../harness/paths.ts";
import { MIXES, type MixName } from "./mixes.ts";
import { type Role, Stack } from "./stack.ts";
import { type Pod, type SizeName, SIZES, Workload, type Write } from "./workload.ts";

/** Stays below etcd's default limits of 128 operations and 1.5 MB for a transaction. */
const WRITES_PER_TRANSACTION = 50;
/** While the workload is loaded, the API server falls behind etcd by at most this many objects. */
const LOAD_STEP = 5000;
const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
/** The churn deletes this many pods, recreates them, and continues with the next ones. */
export const CHURN_GROUP = 25;

/** Yields the pods to toggle, without end. The order is random, so that each kind of pod has its share of any period. */
export function* churnOrder(pods: readonly Pod[]): Generator<Pod, never> {
  const random = seededRandom(3);
  const shuffled = pods.map((pod) => ({ pod, rank: random() })).sort((a, b) => a.rank - b.rank);
  for (let first = 0; ; first = (first + CHURN_GROUP) % (pods.length - CHURN_GROUP)) {
    const group = shuffled.slice(first, first + CHURN_GROUP).map(({ pod }) => pod);
    yield* [...group, ...group];
  }
}

/** Yields the numbers below `count` at an even pace, and catches up after a delay. */
export async function* paced(count: number, perSecond: number): AsyncIterable<number> {
  const startMs = performance.now();
  for (let i = 0; i < count; i++) {
    const waitMs = startMs + (i * 1000) / perSecond - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    yield i;
  }
}

function programsOf(bundle: string): Record<Role, string> {
  const bin = join(bundle, "bin");
  return { typha: `${bin}/bulrush-typha`, agent: `${bin}/bulrush-agent`, manager: `${bin}/bulrush-manager` };
}

interface TestbedOptions {
  /** Defaults to the uniform mix. */
  readonly mix?: MixName;
  /** The bundle of the earlier release, if it should run too. */
  readonly earlier?: string;
  /** The directory of Calico's programs, if they should run too. */
  readonly calico?: string | undefined;
}

export class BenchTestbed {
  readonly kube: KubeServer;
  readonly workload: Workload;
  /** Bulrush's stack, and then the earlier release's and Calico's if they run. The caller starts their processes. */
  readonly stacks: readonly [Stack, ...Stack[]];
  readonly #name: string;

  private constructor(
    size: SizeName,
    kube: KubeServer,
    bundle: string,
    { mix = "uniform", earlier, calico }: TestbedOptions,
  ) {
    this.#name = `${size}, ${mix}`;
    this.kube = kube;
    this.workload = new Workload(SIZES[size], MIXES[mix](SIZES[size]));
    const local = this.workload.pods.filter(({ node }) => node === 0);
    const other = { typha: `${calico}/calico-typha`, agent: `${calico}/calico-felix` };
    this.stacks = [
      new Stack("bulrush", 0, programsOf(bundle), kube, local),
      ...(earlier ? [new Stack("earlier", 2, programsOf(earlier), kube, local)] : []),
      ...(calico ? [new Stack("calico", 1, other, kube, local)] : []),
    ];
  }

  /**
   * Starts an API server and loads the workload. `bundle` is the directory of Bulrush's programs. This process must be
   * root in new network, mount and PID namespaces.
   */
  static async start(size: SizeName, bundle: string, options: TestbedOptions = {}): Promise<BenchTestbed> {
    prepareLab();
    // Both agents write their MTU file here.
    mountTmpfs("/var/lib");
    execFileSync("ip", ["link", "set", "lo", "up"]);
    const kube = await KubeServer.start({
      // With PodSecurity, the API server would hold a second copy of every pod.
      extraArgs: ["--bind-address=0.0.0.0", "--disable-admission-plugins=PodSecurity"],
      // By default, etcd keeps the whole workload in its Raft log in memory, which takes 6 GB at full size.
      etcd: {
        extraArgs: [`--quota-backend-bytes=${8 * 2 ** 30}`, "--snapshot-count=500", "--snapshot-catchup-entries=10"],
      },
    });
    // Both Typhas authenticate as they do in a pod.
    mkdirSync(SERVICE_ACCOUNT, { recursive: true });
    writeFileSync(join(SERVICE_ACCOUNT, "token"), ADMIN_TOKEN);
    writeFileSync(join(SERVICE_ACCOUNT, "ca.crt"), kube.files.caPem);
    for (const group of ["crd.projectcalico.org", "policy.networking.k8s.io"])
      await kube.admin.installCrds(join(CRDS, group));
    execFileSync(join(bundle, "bin/bulrushctl"), ["initialize"], {
      env: { ...process.env, DATASTORE_TYPE: "kubernetes", KUBECONFIG: kube.kubeconfig },
    });
    const testbed = new BenchTestbed(size, kube, bundle, options);
    await testbed.#load();
    return testbed;
  }

  stacksWith(role: Role): Stack[] {
    return this.stacks.filter(({ roles }) => roles.includes(role));
  }

  /** Starts the processes of all stacks, one role after the other. */
  async startAll(): Promise<void> {
    for (const role of this.stacks[0].roles) {
      this.progress(`starting each ${role}`);
      await Promise.all(this.stacksWith(role).map((stack) => stack.start(role)));
    }
  }

  progress(message: string): void {
    process.stderr.write(`${this.#name}, ${process.uptime().toFixed(0)} s: ${message}\n`);
  }

  /**
   * Runs one part of a benchmark. A failure is logged, fails the process at its end, and is passed to `report` as a row,
   * so that the later parts still run and the published tables show the gap.
   */
  async phase(name: string, action: () => Promise<unknown>, report: (metric: string) => void): Promise<void> {
    this.progress(name);
    try {
      await action();
    } catch (error) {
      this.progress(`failed to measure ${name}: ${inspect(error)}`);
      process.exitCode = 1;
      report(`failures to measure ${name}`);
    }
  }

  /** Writes objects straight to etcd, which spares the API server's write path and the two cores that it shares. */
  async write(writes: Iterable<Write>): Promise<void> {
    const base64 = (plain: string): string => Buffer.from(plain).toString("base64");
    const operations = [...writes].map(([key, object]) =>
      object === undefined
        ? { requestDeleteRange: { key: base64(key) } }
        : { requestPut: { key: base64(key), value: base64(JSON.stringify(object)) } },
    );
    while (operations.length > 0) {
      const body = JSON.stringify({ success: operations.splice(0, WRITES_PER_TRANSACTION) });
      // fetch() needs more CPU time, which the measured processes would lack.
      const sent = request(`${this.kube.etcd.endpoint}/v3/kv/txn`, { method: "POST" }).end(body);
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      const answer = await text(response);
      if (response.statusCode !== 200) throw new Error(`Failed to write to etcd: ${answer}`);
    }
  }

  async waitForApiServer(): Promise<void> {
    // A consistent list waits until the API server's watch cache is current.
    for (const path of ["/api/v1/pods", "/apis/crd.projectcalico.org/v1/ipamblocks"])
      await waitFor(
        `the API server has all of ${path}`,
        async () => (await this.kube.admin.request("GET", `${path}?labelSelector=none`)).status === 200,
        { timeoutMs: 300_000 },
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.stacks.map((stack) => stack.stop()));
    await this.kube.stop();
  }

  async #load(): Promise<void> {
    const objects = this.workload.all();
    // Unlike Iterator.take(), next() leaves the generator open.
    const take = (length: number): Write[] =>
      Array.from({ length }, () => objects.next().value).filter((write) => write !== undefined);
    const transactions = Array.from({ length: LOAD_STEP / WRITES_PER_TRANSACTION });
    for (let count = 0, isDone = false; !isDone; ) {
      // Concurrent transactions keep both cores busy while one waits for the disk.
      const write = async (): Promise<void> => {
        const writes = take(WRITES_PER_TRANSACTION);
        count += writes.length;
        isDone = writes.length === 0;
        await this.write(writes);
      };
      await pMap(transactions, write, { concurrency: 4 });
      await this.waitForApiServer();
      this.progress(`wrote ${count} objects of a cluster with ${this.workload.pods.length} pods`);
    }
  }
}
