import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { type Address, parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { fetchClients } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Env } from "../../harness/program.ts";
import { runningPod } from "../../harness/resources.ts";

export const HOST = "host-a";
export const SERVER = { 4: "10.65.1.10", 6: "fd00:65::10" } as const;
export const MANIFESTS: string = join(WORK_DIR, "manifests");
export const TIMEOUT_MS = 600_000;

export const addressOf = (text: string): Address => must(parseAddress(text), text);

const BASE: readonly Resource[] = [
  {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: HOST },
    status: { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] },
  },
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "world" } },
  runningPod({
    namespace: "world",
    name: "server",
    labels: { role: "server" },
    node: HOST,
    ips: Object.values(SERVER),
    ports: [{ containerPort: 80, protocol: "TCP" }],
  }),
];

/** Returns the memory limit that the chart gives a component by default. */
export function chartLimitMiB(component: "typha" | "agent"): number {
  const values = readFileSync(join(REPOSITORY, "deploy/helm/bulrush/values.yaml"), "utf8");
  const pattern = new RegExp(`^${component}:[^]*?limits:\\s+memory: (\\d+)Gi`, "m");
  return Number(must(pattern.exec(values)?.[1], `the memory limit of ${component}`)) * 1024;
}

/** Applies the settings of the images' launchers, and gives every thread the smallest heap that the chart's limit grants. */
function memoryEnv(component: "typha" | "agent"): Record<string, string> {
  return {
    NODE_OPTIONS: `--max-semi-space-size=8 --max-old-space-size=${Math.floor(chartLimitMiB(component) / 3)}`,
    MALLOC_ARENA_MAX: "1",
    MALLOC_MMAP_THRESHOLD_: "131072",
  };
}

/** Typha, one agent and a server pod, which hosts with any address can probe from outside the cluster. */
export class LargeFixture {
  readonly cluster: Lab;
  #sourcePort = 10_000;
  #outsiders = 0;

  private constructor(cluster: Lab) {
    this.cluster = cluster;
  }

  static async start(): Promise<LargeFixture> {
    writeManifest(join(MANIFESTS, "base.json"), BASE);
    const cluster = await Lab.create({
      workDir: WORK_DIR,
      manifestDir: MANIFESTS,
      typhaEnv: memoryEnv("typha"),
      agentEnv: memoryEnv("agent"),
    });
    cluster.startTypha();
    cluster.reconcile(BASE, (await cluster.store.sync(BASE)).updates);
    const fixture = new LargeFixture(cluster);
    await fixture.startAgent();
    return fixture;
  }

  /** Starts the agent, and waits until it has applied what Typha sent. */
  async startAgent(env: Env = {}): Promise<void> {
    const known = await fetchClients(ADMIN_PORT).catch(() => []);
    const agent = this.cluster.startAgent(HOST, env);
    const hasApplied = async (): Promise<boolean> =>
      (await fetchClients(ADMIN_PORT)).some(
        ({ connectionId, appliedSequence }) =>
          appliedSequence !== null && !known.some((old) => old.connectionId === connectionId),
      );
    await waitFor("the agent is in sync", hasApplied, { timeoutMs: TIMEOUT_MS, ...agent.whileRunning });
  }

  /** Writes a manifest and returns its path. */
  write(name: string, resources: readonly Resource[]): string {
    const file = join(MANIFESTS, `${name}.json`);
    writeManifest(file, resources);
    return file;
  }

  /** Runs `bulrushctl wait`. Rejects if Typha or the agent exits meanwhile. */
  wait(...files: readonly string[]): ReturnType<typeof runCli> {
    const args = [...files.flatMap((file) => ["-f", file]), "--admin", ADMIN_URL, "--timeout", `${TIMEOUT_MS / 1000}`];
    const exits = [this.cluster.typha, this.cluster.agent(HOST)].map(async ({ exited }) => {
      await exited;
      throw new Error(`A process exited:\n${this.cluster.logs()}`);
    });
    return Promise.race([runCli(["wait", ...args]), ...exits]);
  }

  /** Waits until the agent enforces the manifests. */
  async enforced(...files: readonly string[]): Promise<void> {
    const { code, err } = await this.wait(...files);
    assert.equal(code, 0, `${err}\n${this.cluster.logs()}`);
  }

  /** Adds a host without an agent. The caller removes it by its name. */
  addOutsider(addresses: readonly string[]): { readonly name: string; readonly namespace: NetNamespace } {
    const name = `outside-${this.#outsiders++}`;
    return { name, namespace: this.cluster.network.addHost({ name, addresses: addresses.map(addressOf) }).namespace };
  }

  /** Opens a TCP connection to the server from each address, and asserts that exactly the `allowed` ones connect. */
  async probe(allowed: readonly string[], denied: readonly string[]): Promise<void> {
    const sources = [...new Set([...allowed, ...denied])];
    const { name, namespace } = this.addOutsider(sources);
    const connects = await this.cluster.prober.run(
      sources.map((text) => {
        const source = addressOf(text);
        const to = addressOf(SERVER[source.family]);
        return {
          from: namespace,
          source,
          sourcePort: this.#sourcePort++,
          to,
          protocol: "TCP",
          port: 80,
          expect: allowed.includes(text),
        };
      }),
    );
    this.cluster.network.removeHost(name);
    assert.deepEqual(new Set(sources.filter((_, i) => connects[i])), new Set(allowed));
  }
}
