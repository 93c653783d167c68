import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { must } from "@bulrush/base";
import { formatAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { FaultProxy, waitFor, type WaitOptions } from "@bulrush/testkit";
import { connectInside, getInside } from "../cluster/namespace-http.ts";
import { MANAGER_HEALTH_PORT, MANAGER_PORT } from "../manager.ts";
import { type ExpectedProbe, waitForVerdicts } from "./cells.ts";
import { LabNetwork } from "./network.ts";
import type { HostPlan } from "./plan.ts";
import { type Probe, Prober, type ProberOptions } from "./prober.ts";
import { Program } from "../program.ts";
import { writeManifest } from "./write-manifest.ts";
import { WORK_DIR } from "./guarded-fixture.ts";

/** Probe timeouts. The connect timeout is short, because probes repeat until the expected verdicts appear. */
const PROBE_TIMEOUTS = { connectTimeoutMs: 2000, dropTimeoutMs: 300 } as const;
const HEALTH_PORT = 9099;

interface LabOptions extends ProberOptions {
  readonly wait?: WaitOptions;
  /** Runs the agents from this bundle instead of from source. */
  readonly bundle?: string | undefined;
}

/**
 * A test setup in which one or more agents read manifests directly from a directory, without Typha or Kubernetes.
 *
 * ```
 *  manifests (directory) ─watch─> agent ─netlink─> kernel of its host <── fabric ──> other hosts
 * ```
 */
export class StandaloneAgentLab {
  readonly network: LabNetwork = new LabNetwork();
  readonly prober: Prober;
  readonly #host: string;
  readonly directory: string = join(WORK_DIR, "manifests");
  readonly #env: Readonly<Record<string, string>>;
  readonly #wait: WaitOptions;
  readonly #bundle: string | undefined;
  readonly #agents = new Map<string, Program>();
  readonly #managers: { readonly program: Program; readonly api: FaultProxy }[] = [];

  /** Creates the hosts. By default the agent runs on the first host. */
  constructor(
    hosts: readonly [HostPlan, ...HostPlan[]],
    env: Readonly<Record<string, string>> = {},
    { wait = {}, bundle, ...timeouts }: LabOptions = PROBE_TIMEOUTS,
  ) {
    this.#wait = wait;
    this.#bundle = bundle;
    this.prober = new Prober(timeouts);
    this.#host = hosts[0].name;
    this.#env = env;
    mkdirSync(this.directory, { recursive: true });
    for (const host of hosts) this.network.addHost(host);
  }

  /** The agent on the first host. */
  get agent(): Program {
    return this.agentOf(this.#host);
  }

  agentOf(host: string): Program {
    return must(this.#agents.get(host), `an agent on ${host}`);
  }

  /** Returns the path of an agent's admin socket. */
  socketOf(host: string = this.#host): string {
    return join(WORK_DIR, `agent-${host}.sock`);
  }

  /** Returns the JSON response of the first host's agent to a request on its admin socket. */
  async query<T>(path: string): Promise<T> {
    const [response] = (await once(get({ socketPath: this.socketOf(), path }), "response")) as [IncomingMessage];
    assert.equal(response.statusCode, 200);
    return (await json(response)) as T;
  }

  /** Turns the first host from a router for pods into a plain host. */
  disableForwarding(): void {
    this.network.disableForwarding(this.#host);
  }

  /** Starts an agent on `host`, which defaults to the first host. */
  start(host: string = this.#host): void {
    const { namespace } = must(this.network.host(host), host);
    const agent = Program.start({
      name: "bulrush-agent",
      bundle: this.#bundle,
      namespace,
      logFile: join(WORK_DIR, `agent-${host}.log`),
      env: {
        DATASTORE_TYPE: "file",
        BULRUSH_DATASTORE_DIR: this.directory,
        FELIX_FELIXHOSTNAME: host,
        FELIX_HEALTHENABLED: "true",
        FELIX_STATEDIR: join(WORK_DIR, `state-${host}`),
        FELIX_ADMINSOCKETPATH: this.socketOf(host),
        FELIX_ENDPOINTSTATUSPATHPREFIX: join(WORK_DIR, `run-${host}`),
        ...this.#env,
      },
    });
    this.#agents.set(host, agent);
  }

  /**
   * Starts a manager on the first host, as the package's unit does, and waits until it is ready. `api` forwards a port
   * of this process's namespace to its API.
   */
  async startManager(env: Readonly<Record<string, string>> = {}): Promise<{ program: Program; api: FaultProxy }> {
    const { namespace } = must(this.network.host(this.#host), this.#host);
    const program = Program.start({
      name: "bulrush-manager",
      bundle: this.#bundle,
      namespace,
      logFile: join(WORK_DIR, "manager.log"),
      env: {
        DATASTORE_TYPE: "file",
        BULRUSH_DATASTORE_DIR: this.directory,
        MANAGER_SERVERHOST: "127.0.0.1",
        MANAGER_HEALTHENABLED: "true",
        MANAGER_STATEDIR: join(WORK_DIR, "state-manager"),
        ...env,
      },
    });
    const api = await FaultProxy.start(MANAGER_PORT, { dial: (port) => connectInside(namespace, port) });
    this.#managers.push({ program, api });
    const isReady = async (): Promise<boolean> =>
      (await getInside(namespace, MANAGER_HEALTH_PORT, "/readiness")).status === 200;
    await waitFor("the manager is ready", isReady, { ...this.#wait, ...program.whileRunning });
    return { program, api };
  }

  /** Kills the agent on `host`, starts a new one, and waits until it is ready. */
  async restart(host: string = this.#host): Promise<void> {
    await this.agentOf(host).stop("SIGKILL");
    this.start(host);
    await this.waitUntilReady(host);
  }

  async waitUntilReady(host: string = this.#host): Promise<void> {
    const { namespace } = must(this.network.host(host), host);
    const isReady = async (): Promise<void> => {
      const { status, text } = await getInside(namespace, HEALTH_PORT, "/readiness");
      assert.equal(status, 200, text);
    };
    const options = { ...this.#wait, ...this.agentOf(host).whileRunning };
    await waitFor(`the agent on ${host} is ready`, isReady, options);
  }

  /** Replaces the contents of a manifest file. */
  write(resources: readonly Resource[], file = "world.json"): void {
    writeManifest(join(this.directory, file), resources);
  }

  /** Waits until the kernel enforces the expected verdicts. Throws if the agent has exited. */
  async waitForVerdicts(step: string, expected: readonly ExpectedProbe[]): Promise<void> {
    await waitForVerdicts(step, this.prober, expected, { ...this.#wait, ...this.agent.whileRunning });
    this.agent.assertRunning();
  }

  /** Returns a probe from one host to a port on another host's first address. */
  probe(from: string, to: string, protocol: Probe["protocol"], port: number, connects: boolean): ExpectedProbe {
    const [source, target] = [must(this.network.host(from), from), must(this.network.host(to), to)];
    const address = must(target.plan.addresses[0], `an address of ${to}`);
    const description = `${from} -> ${to} (${formatAddress(address)}) ${protocol}/${port}`;
    return { description, from: source.namespace, to: address, protocol, port, connects };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#agents.values()].map((agent) => agent.stop()));
    for (const { program, api } of this.#managers) await program.stop().finally(() => api.close());
    this.prober.close();
    this.network.close();
  }
}
