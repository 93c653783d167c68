import assert from "node:assert/strict";
import pMap from "p-map";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { maxOf, messageOf, must } from "@bulrush/base";
import { labBundle } from "../../harness/bundle.ts";
import { installAdmissionPolicies } from "../../harness/kube/admission.ts";
import { type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { mismatches, probesFor } from "../../harness/lab/cells.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { KubernetesStore } from "../../harness/lab/kubernetes-store.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import type { Env } from "../../harness/program.ts";
import type { Attack, Rewriting } from "./attacks.ts";
import type { Growth } from "./memory.ts";
import { Monitor } from "./monitor.ts";
import {
  type Flow,
  HOSTS,
  kubernetesPolicy,
  MOVERS,
  podOf,
  podPeer,
  PODS,
  times,
  unusedAddress,
  WORKLOADS,
} from "./resources.ts";
import { adminWriter, directoryWriter, tenantWriter, type Writer } from "./writers.ts";

export type Mode = "no admission" | "admission" | "directory" | "requests";

/** The policy enforcement delay and memory growth that one attack by a hostile tenant caused. */
export interface Measurement extends Growth {
  readonly attack: string;
  /** Longest time that a policy change in another namespace took to be enforced. */
  readonly delayMs: number;
  /** Longest time that a change of a pod's address took to be enforced. */
  readonly addressDelayMs: number;
  /** The Typha or agent process whose memory grew the most during the attack. */
  readonly process: string;
  /** Number of objects that an admission policy refused. */
  readonly refused: number;
}

const TO_TENANT: readonly Flow[] = [["shop/web", "guest/app"]];
/** The directory driver parses large files one at a time, and an attack can have more than 100 of them. */
const READ_TIMEOUT_MS = 900_000;
/** Objects above this size are written with lower concurrency, because each can cost the API server seconds of CPU. */
const LARGE_BYTES = 500_000;
const CANARY_INTERVAL_MS = 250;
/** Each of four writers pauses this long after a rewrite. A directory would otherwise take writes as fast as the CPU allows. */
const REWRITE_PAUSE_MS = 20;

/** A Typha and two agents with default settings, and a tenant that attacks them. */
export class Fixture {
  readonly tenant: Writer;
  readonly cluster: Lab;
  /** The longest wait for Typha to release an attack's objects. */
  maxReleaseMs = 20_000;
  readonly #mode: Mode;
  readonly #monitor: Monitor;
  /** Milliseconds taken to enforce each policy change in the victim's namespace during the current attack. */
  readonly #delays: number[] = [];
  readonly #addressDelays: number[] = [];
  #step = "startup";

  private constructor(mode: Mode, cluster: Lab, admin: Writer, tenant: Writer) {
    this.tenant = tenant;
    this.#mode = mode;
    this.cluster = cluster;
    this.#monitor = new Monitor(cluster, admin);
  }

  /** Runs `body` on a new cluster. A failure includes the logs and names the latest attack. */
  static async use(mode: Mode, body: (fixture: Fixture) => Promise<void>, typhaEnv: Env = {}): Promise<void> {
    const workDir = join(WORK_DIR, mode);
    const manifestDir = join(workDir, "manifests");
    writeManifest(join(manifestDir, "workloads.json"), WORKLOADS);
    const movers = MOVERS.map((id) => podOf(id));
    for (const pod of movers) await directoryWriter(manifestDir).create(pod as KubeObject);
    const cluster = await Lab.create({
      workDir,
      manifestDir,
      bundle: labBundle(),
      ...(mode !== "directory" && { openStore: () => KubernetesStore.start() }),
    });
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => cluster.stop());
    const resources = [...WORKLOADS, ...movers];
    const { updates, problems } = await cluster.store.sync(resources);
    assert.deepEqual(problems, []);
    cluster.reconcile(resources, updates);
    cluster.startTypha(typhaEnv);
    for (const host of HOSTS) cluster.startAgent(host);

    const server = cluster.store instanceof KubernetesStore ? cluster.store.server : undefined;
    if (mode === "admission") await installAdmissionPolicies(must(server, "an API server").admin);
    const tenant = server === undefined ? directoryWriter(manifestDir) : await tenantWriter(server);
    cleanup.defer(() => tenant.close());
    const fixture = new Fixture(mode, cluster, server === undefined ? tenant : adminWriter(server), tenant);
    cleanup.defer(() => fixture.#monitor.stop());
    try {
      await fixture.#monitor.start();
      await body(fixture);
    } catch (error) {
      const text = `${cluster.logs()}\n${mode}: ${fixture.#step}: ${messageOf(error)}`;
      throw new Error(text.replace(/^(.{600}).+$/gm, "$1..."), { cause: error });
    }
  }

  /** Creates the attack's objects, measures their effect, and deletes them. */
  async run(attack: Attack): Promise<Measurement> {
    this.#step = attack.name;
    const created = await this.#writeAll(attack.objects, (object) => this.#create(object));
    const objects = attack.objects.filter((_, i) => created[i]);
    return { ...(await this.measure({ ...attack, objects })), refused: created.length - objects.length };
  }

  /** Measures the effect of an attack whose objects already exist, and then deletes the objects. */
  async measure({ name, objects, isolates = false, rewriting }: Attack): Promise<Measurement> {
    this.#step = name;
    const monitor = this.#monitor;
    const delays = this.#delays;
    // Each resource kind has its own watch, so Typha may receive this toggle before the attack's objects. The probe
    // below measures their effect in that case.
    delays.push(await monitor.toggleCanary());
    if (this.#mode === "directory")
      await this.#waitUntilRead(objects, async () => delays.push(await monitor.toggleCanary()));
    if (rewriting !== undefined) await this.#rewrite(objects, rewriting);
    // The objects would otherwise be deleted before the agents have received them. Rewriting has given them that time.
    const endMs = performance.now() + Math.max(0, this.maxReleaseMs - (rewriting?.durationMs ?? 0));
    while ((await monitor.heldUpdates()) > 0 && performance.now() < endMs)
      await Promise.all([this.#probe(), setTimeout(CANARY_INTERVAL_MS)]);
    await this.#probe();
    if (isolates) await monitor.waitUntil("closed", TO_TENANT);
    await this.#writeAll(objects, (object) => this.tenant.delete(object));
    delays.push(await monitor.toggleCanary());
    await monitor.waitUntil("open", TO_TENANT);
    const [delayMs, addressDelayMs] = [maxOf(delays.splice(0)), maxOf(this.#addressDelays.splice(0))];
    return { attack: `${this.#mode}: ${name}`, delayMs, addressDelayMs, ...monitor.takeGrowth(), refused: 0 };
  }

  /** Returns the longest time that a change in the victim's namespace takes to be enforced while `attack` runs. */
  async delayDuring(name: string, attack: () => Promise<unknown[]>): Promise<number> {
    this.#step = name;
    const done = attack();
    // The loop below reports a failure, but may be in a probe when it happens.
    done.catch(() => {});
    do await this.#probe();
    while ((await Promise.race([done, setTimeout(CANARY_INTERVAL_MS)])) === undefined);
    return maxOf([...this.#delays.splice(0), ...this.#addressDelays.splice(0)]);
  }

  /**
   * Checks policies with 500 peers and 500 ports. The first peer, the last peer and a pod that is not a peer each probe
   * every listed port and the ports around them.
   */
  async verifyLargePolicies(): Promise<void> {
    const { network, prober } = this.cluster;
    const to = "guest/app";
    const { namespace } = must(network.pod(to), to);
    const probed = times(1001, (i) => 1000 + i);
    const listed = probed.filter((port) => port % 2 === 1);
    for (const port of probed) prober.serve(namespace, "TCP", port);
    const cells = ["shop/web", "shop/db", "shop/client"].flatMap((from) =>
      probed.map((port) => ({
        from,
        to,
        protocol: "TCP" as const,
        port,
        connects: from !== "shop/client" && listed.includes(port),
      })),
    );
    const peers = {
      ipBlock: [PODS["shop/web"].ip, ...times(498, unusedAddress), PODS["shop/db"].ip].map((ip) => ({
        ipBlock: { cidr: `${ip}/32` },
      })),
      selector: ["web", ...times(498, (i) => `app-${i}`), "db"].map((name) => podPeer("shop", name)),
    };
    for (const [form, from] of Object.entries(peers)) {
      this.#step = `500 ${form} peers x 500 ports`;
      const policy = kubernetesPolicy("large", { ingress: [{ from, ports: listed.map((port) => ({ port })) }] });
      await this.tenant.create(policy);
      await this.#monitor.waitUntil("closed", TO_TENANT);
      assert.deepEqual((await mismatches(prober, probesFor(network, cells))).slice(0, 20), []);
      await this.tenant.delete(policy);
      await this.#monitor.waitUntil("open", TO_TENANT);
    }
    prober.remove(namespace);
  }

  /**
   * Writes an attack's objects while measuring how long the victim's policy changes take to be enforced. The delay
   * peaks partway through the writes, just before the attacker's namespace exceeds a limit.
   */
  async #writeAll<T>(objects: readonly KubeObject[], write: (object: KubeObject) => Promise<T>): Promise<T[]> {
    const concurrency = objects.some((object) => JSON.stringify(object).length > LARGE_BYTES) ? 2 : 4;
    const writes = pMap(objects, write, { concurrency });
    while ((await Promise.race([writes, setTimeout(CANARY_INTERVAL_MS)])) === undefined) await this.#probe();
    return writes;
  }

  /** Measures one policy change and one address change in the victim's namespace. */
  async #probe(): Promise<void> {
    this.#delays.push(await this.#monitor.toggleCanary());
    this.#addressDelays.push(await this.#monitor.toggleAddress("shop/mover"));
  }

  /** Switches each object between its two versions without a break, while also changing the address of a tenant's pod. */
  async #rewrite(objects: readonly KubeObject[], { versions, durationMs }: Rewriting): Promise<void> {
    const endMs = performance.now() + durationMs;
    const originals = objects.slice(0, versions.length);
    function* writes(): Generator<KubeObject> {
      for (let round = 0; ; round++)
        for (const object of round % 2 === 0 ? versions : originals) {
          if (performance.now() >= endMs) return;
          yield object;
        }
    }
    const write = (object: KubeObject) => this.tenant.update(object).then(() => setTimeout(REWRITE_PAUSE_MS));
    const done = pMap(writes(), write, { concurrency: 4 });
    do {
      await this.#probe();
      this.#addressDelays.push(await this.#monitor.toggleAddress("guest/mover"));
    } while ((await Promise.race([done, setTimeout(CANARY_INTERVAL_MS)])) === undefined);
  }

  /**
   * Waits until the directory driver has read the manifests of `objects`. The driver reads the smallest files first, so
   * this writes a policy in an even larger file and waits until that policy is enforced.
   */
  async #waitUntilRead(objects: readonly KubeObject[], onRetry: () => unknown): Promise<void> {
    const flows: Flow[] = [["shop/web", "shop/marker"]];
    const padding = "x".repeat(maxOf(objects.map((object) => JSON.stringify(object).length)));
    const marker = kubernetesPolicy("marker", { podSelector: { matchLabels: { app: "marker" } } }, "shop");
    await this.#monitor.waitUntil("open", flows);
    await this.tenant.create({ ...marker, metadata: { ...marker.metadata, annotations: { padding } } });
    await this.#monitor.waitUntil("closed", flows, { onRetry, timeoutMs: READ_TIMEOUT_MS });
    await this.tenant.delete(marker);
  }

  /** Returns false if an admission policy refuses the object. */
  async #create(object: KubeObject): Promise<boolean> {
    try {
      await this.tenant.create(object);
      return true;
    } catch (error) {
      if (error instanceof KubeResponseError && error.message.includes("ValidatingAdmissionPolicy")) return false;
      throw error;
    }
  }
}
