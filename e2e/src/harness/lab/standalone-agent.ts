import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { formatAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { type Expected, waitForVerdicts } from "./cells.ts";
import { LabNetwork } from "./network.ts";
import type { HostPlan } from "./plan.ts";
import { type Probe, Prober } from "./prober.ts";
import { Program } from "../program.ts";
import { writeManifest } from "./write-manifest.ts";
import { WORK_DIR } from "./guarded-fixture.ts";

/** A packet that is not answered within this is taken for dropped, while it is waited for something else. */
const PATIENCE = { patienceMs: 2000, silenceMs: 300 } as const;

/**
 * One agent (or more) that reads a directory, on a host among others: no Typha, no Kubernetes.
 *
 * ```
 *  manifests (directory) ─watch─> agent ─netlink─> kernel of its host <── fabric ──> other hosts
 * ```
 */
export class LoneAgent {
  readonly network: LabNetwork = new LabNetwork();
  readonly prober: Prober = new Prober(PATIENCE);
  readonly #host: string;
  readonly directory: string = join(WORK_DIR, "manifests");
  readonly #env: Readonly<Record<string, string>>;
  readonly #agents = new Map<string, Program>();

  /** The first of the hosts has the agent. */
  constructor(hosts: readonly [HostPlan, ...HostPlan[]], env: Readonly<Record<string, string>> = {}) {
    this.#host = hosts[0].name;
    this.#env = env;
    mkdirSync(this.directory, { recursive: true });
    for (const host of hosts) this.network.addHost(host);
  }

  /** That of the first host. */
  get agent(): Program {
    return this.agentOf(this.#host);
  }

  agentOf(host: string): Program {
    return must(this.#agents.get(host), `an agent on ${host}`);
  }

  /** Default: on the first host. */
  start(host: string = this.#host): void {
    const { namespace } = must(this.network.host(host), host);
    const agent = Program.start({
      name: "bulrush-agent",
      namespace,
      logFile: join(WORK_DIR, `agent-${host}.log`),
      env: {
        DATASTORE_TYPE: "file",
        BULRUSH_DATASTORE_DIR: this.directory,
        FELIX_FELIXHOSTNAME: host,
        FELIX_HEALTHENABLED: "true",
        FELIX_STATEDIR: join(WORK_DIR, `state-${host}`),
        FELIX_ADMINSOCKETPATH: "none",
        ...this.#env,
      },
    });
    this.#agents.set(host, agent);
  }

  /** Replaces the manifests of a file. */
  write(resources: readonly Resource[], file = "world.json"): void {
    writeManifest(join(this.directory, file), resources);
  }

  /** Waits until the kernel enforces the expected verdicts. Throws if the agent has exited. */
  async reaches(step: string, expected: readonly Expected[]): Promise<void> {
    await waitForVerdicts(step, this.prober, expected, this.agent.whileRunning);
    this.agent.assertRunning();
  }

  /** A probe from one host to a port of another's first address. */
  probe(from: string, to: string, protocol: Probe["protocol"], port: number, connects: boolean): Expected {
    const [source, target] = [must(this.network.host(from), from), must(this.network.host(to), to)];
    const address = must(target.plan.addresses[0], `an address of ${to}`);
    const what = `${from} -> ${to} (${formatAddress(address)}) ${protocol}/${port}`;
    return { what, from: source.namespace, to: address, protocol, port, connects };
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#agents.values()].map((agent) => agent.stop()));
    this.prober.close();
    this.network.close();
  }
}
