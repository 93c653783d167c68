/** A Typha, one node agent and any manager, of Bulrush or of Calico. Each agent has a network namespace of its own. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { ADMIN_TOKEN } from "../../harness/kube/kube-files.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { deviceOf } from "../../harness/lab/network.ts";
import { withoutConnectionSets } from "../../harness/lab/nft-listing.ts";
import { MANAGER_HEALTH_PORT } from "../../harness/manager.ts";
import { type Env, Program } from "../../harness/program.ts";
import { agentTlsEnv, issueSyncTls, type SyncTls, typhaTlsEnv } from "../../harness/tls.ts";
import { nodeAddress, nodeName, type Pod } from "./workload.ts";

/** Only Bulrush has a manager. */
export type Role = "typha" | "agent" | "manager";

type PodIdentity = Pick<Pod, "namespace" | "name" | "address">;

export const HOST_MAC = "ee:ee:ee:ee:ee:ee";
export const POD_MAC = "02:00:00:00:00:01";
/** The next hop on a pod's link, in both directions. */
const GATEWAY = "169.254.1.1";

const START = { timeoutMs: 300_000, intervalMs: 100 } as const;
/** The length of a clock tick in /proc, which is fixed on Linux. */
const TICK_MS = 10;

/** Returns the CPU time of a process and of the children that it has waited for, in milliseconds. */
export function cpuMsOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) * TICK_MS;
}

/** Returns the time that the machine's cores have been busy, in milliseconds. */
export function machineCpuMs(): number {
  // The fields are user, nice, system, idle, iowait, irq and softirq.
  const ticks = readFileSync("/proc/stat", "utf8").split(/\s+/).slice(1, 8).toSpliced(3, 2);
  return ticks.reduce((sum, count) => sum + Number(count), 0) * TICK_MS;
}

/**
 * Starts counting the bytes that are sent from a TCP port, including headers, and optionally only those through one
 * device. Returns a function that reads the count.
 */
export function countBytesFrom(port: number, device?: string): () => number {
  const table = `inet port-${port}`;
  const match = `${device === undefined ? "" : `oifname "${device}" `}tcp sport ${port}`;
  execFileSync("nft", [`table ${table} { chain output { type filter hook output priority 0; ${match} counter; }; }`]);
  return () => Number(/bytes (\d+)/.exec(execFileSync("nft", [`list table ${table}`], { encoding: "utf8" }))?.[1]);
}

function ip(namespace: NetNamespace, commands: readonly string[]): void {
  execFileSync("ip", ["-netns", namespace.name, "-batch", "-"], { input: commands.join("\n") });
}

export class Stack {
  readonly name: string;
  /** The agent's network namespace. */
  readonly host: NetNamespace;
  /** The roles that have a program, in the order in which they start. */
  readonly roles: readonly Role[];
  readonly typhaHost: string;
  readonly syncPort: number;
  readonly typhaHealthPort: number;
  readonly tls: SyncTls = issueSyncTls();
  /** Returns the number of bytes that Typha has sent to the agent. */
  readonly syncBytes: () => number;
  readonly #programs: Readonly<Partial<Record<Role, string>>>;
  readonly #env: Record<Role, Env>;
  readonly #running = new Map<Role, Program>();

  /** `number` separates the ports and addresses of the stacks that run side by side. */
  constructor(
    name: string,
    number: number,
    programs: Readonly<Partial<Record<Role, string>>>,
    kube: KubeServer,
    pods: readonly Pod[],
  ) {
    this.name = name;
    this.#programs = programs;
    this.roles = Object.keys(programs) as Role[];
    this.host = NetNamespace.create(name);
    this.typhaHealthPort = 9100 + number;
    const [gateway, syncPort] = [`10.250.${number}.1`, 5500 + number];
    this.typhaHost = gateway;
    this.syncPort = syncPort;
    this.syncBytes = countBytesFrom(syncPort, name);
    execFileSync("ip", ["-batch", "-"], {
      input: `link add ${name} up type veth peer name eth0 netns ${name}\naddress add ${gateway}/24 dev ${name}`,
    });
    ip(this.host, [
      "link set lo up",
      "link set eth0 up",
      `address add 10.250.${number}.2/24 dev eth0`,
      `address add ${nodeAddress(0)}/16 dev eth0`,
      ...pods.flatMap((pod, i) => {
        const device = deviceOf(pod);
        return [`link add pod${i} up type veth peer name ${device}`, `link set ${device} up`];
      }),
    ]);

    // Felix reads its settings from the API server, which it reaches by an address that the certificate does not have.
    const kubeconfig = `/run/${name}.kubeconfig`;
    const cluster = { server: `https://${gateway}:${kube.port}`, "insecure-skip-tls-verify": true };
    const config = {
      clusters: [{ name, cluster }],
      users: [{ name, user: { token: ADMIN_TOKEN } }],
      contexts: [{ name, context: { cluster: name, user: name } }],
    };
    writeFileSync(kubeconfig, JSON.stringify({ apiVersion: "v1", kind: "Config", "current-context": name, ...config }));
    const inPod = {
      DATASTORE_TYPE: "kubernetes",
      KUBERNETES_SERVICE_HOST: "127.0.0.1",
      KUBERNETES_SERVICE_PORT: String(kube.port),
    };
    this.#env = {
      manager: { ...inPod, MANAGER_STATEDIR: tempDirectory() },
      typha: {
        ...inPod,
        ...typhaTlsEnv(this.tls.server),
        TYPHA_DATASTORETYPE: "kubernetes",
        TYPHA_SERVERPORT: String(syncPort),
        TYPHA_HEALTHENABLED: "true",
        TYPHA_HEALTHPORT: String(this.typhaHealthPort),
        TYPHA_LOGFILEPATH: "none",
        TYPHA_STATEDIR: "none",
        TYPHA_LOGSEVERITYSYS: "none",
      },
      agent: {
        ...agentTlsEnv(this.tls.client),
        DATASTORE_TYPE: "kubernetes",
        KUBECONFIG: kubeconfig,
        FELIX_DATASTORETYPE: "kubernetes",
        FELIX_FELIXHOSTNAME: nodeName(0),
        FELIX_TYPHAADDR: `${gateway}:${syncPort}`,
        FELIX_NFTABLESMODE: "Enabled",
        FELIX_HEALTHENABLED: "true",
        FELIX_LOGFILEPATH: "none",
        FELIX_LOGSEVERITYSYS: "none",
        FELIX_STATEDIR: `/run/${name}/state`,
        FELIX_ENDPOINTSTATUSPATHPREFIX: `/run/${name}`,
        // Felix shares the machine's kernel, so it must leave eBPF programs alone. It must not report usage either.
        FELIX_USAGEREPORTINGENABLED: "false",
        FELIX_XDPENABLED: "false",
        FELIX_DebugSkipCTLBCleanup: "true",
      },
    };
  }

  /** Adds settings to every later start of a process. */
  configure(role: Role, env: Env): void {
    this.#env[role] = { ...this.#env[role], ...env };
  }

  /** Starts a process that is not running, without waiting for it. */
  launch(role: Role, env: Env = {}): Program {
    const program = new Program(must(this.#programs[role], `a ${role}`), {
      env: { NODE_ENV: "production", ...this.#env[role], ...env },
      logFile: `/run/${this.name}-${role}.log`,
      ...(role === "agent" && { namespace: this.host }),
    });
    this.#running.set(role, program);
    return program;
  }

  /** Starts or restarts a process and waits until it is ready. An agent starts without rules or saved state. */
  async start(role: Role, env: Env = {}): Promise<void> {
    await this.stop([role]);
    if (role === "agent") {
      this.#nft("flush ruleset");
      rmSync(join("/run", this.name), { recursive: true, force: true });
    }
    const program = this.launch(role, env);
    const managerPort = this.#env.manager["MANAGER_HEALTHPORT"] ?? MANAGER_HEALTH_PORT;
    const readiness = (): Promise<{ readonly status: number }> =>
      role === "agent"
        ? getInside(this.host, 9099, "/readiness")
        : fetch(`http://localhost:${role === "typha" ? this.typhaHealthPort : managerPort}/readiness`);
    await waitFor(`${this.name}'s ${role} is ready`, async () => (await readiness()).status === 200, {
      ...program.whileRunning,
      ...START,
    });
  }

  /** Starts a further Typha on four ports from `syncPort` on, and waits until it is ready. The caller stops it. */
  async startReplica(syncPort: number): Promise<Program> {
    const healthPort = syncPort + 1;
    const ports = {
      TYPHA_SERVERPORT: String(syncPort),
      TYPHA_HEALTHPORT: String(healthPort),
      TYPHA_ADMINPORT: String(syncPort + 2),
      TYPHA_WEBHOOKPORT: String(syncPort + 3),
    };
    const program = new Program(must(this.#programs.typha, "a Typha"), {
      env: { NODE_ENV: "production", ...this.#env.typha, ...ports },
      logFile: `/run/${this.name}-typha-${syncPort}.log`,
    });
    const isReady = async (): Promise<boolean> => (await fetch(`http://localhost:${healthPort}/readiness`)).ok;
    await waitFor(`the replica on port ${syncPort} is ready`, isReady, { ...program.whileRunning, ...START });
    return program;
  }

  /** Stops the agent and removes its VXLAN device, so that the next start must program the routes to all nodes. */
  async removeTunnel(): Promise<void> {
    await this.stop(["agent"]);
    ip(this.host, ["link delete vxlan.calico"]);
  }

  cpuMs(role: Role): number {
    return cpuMsOf(this.#pid(role));
  }

  /** Returns the CPU time of the living threads in milliseconds. Unlike `cpuMs`, it is not rounded to clock ticks. */
  threadCpuMs(role: Role): number {
    const tasks = `/proc/${this.#pid(role)}/task`;
    const nanoseconds = (task: string): number =>
      Number.parseInt(readFileSync(join(tasks, task, "schedstat"), "utf8"), 10);
    return readdirSync(tasks).reduce((sum, task) => sum + nanoseconds(task), 0) / 1e6;
  }

  /** Returns the current (`VmRSS`), peak (`VmHWM`) or private (`RssAnon`) resident memory of a process. */
  residentBytes(role: Role, field: "VmRSS" | "VmHWM" | "RssAnon" = "VmRSS"): number {
    const status = readFileSync(`/proc/${this.#pid(role)}/status`, "utf8");
    return Number(new RegExp(String.raw`${field}:\s*(\d+)`).exec(status)?.[1]) * 1024;
  }

  /** Sets the nice value of a process's main thread, which decides its share when the cores are busy. */
  setPriority(role: Role, nice: number): void {
    setPriority(this.#pid(role), nice);
  }

  /** Sends a signal to all processes. */
  signal(signal: NodeJS.Signals): void {
    for (const program of this.#running.values()) program.child.kill(signal);
  }

  /** Runs `ip` commands on the agent's host. */
  ip(commands: readonly string[]): void {
    ip(this.host, commands);
  }

  /**
   * Creates the network namespace of a local pod, as a CNI plugin does, and then runs `commands` on the host. Static
   * neighbors keep ARP out of the results.
   */
  addPod(pod: PodIdentity, device: string = deviceOf(pod), commands: readonly string[] = []): NetNamespace {
    const namespace = NetNamespace.create(`${this.name}-${pod.name}`);
    this.ip([
      `link add ${device} up address ${HOST_MAC} type veth peer name eth0 address ${POD_MAC} netns ${namespace.name}`,
      `neighbor add ${pod.address} lladdr ${POD_MAC} dev ${device}`,
      ...commands,
    ]);
    ip(namespace, [
      "link set eth0 up",
      `address add ${pod.address}/32 dev eth0`,
      `neighbor add ${GATEWAY} lladdr ${HOST_MAC} dev eth0`,
      `route add default via ${GATEWAY} dev eth0 onlink`,
    ]);
    return namespace;
  }

  /** Creates the network namespace of another node's pod. Its packets arrive on a device that is not a workload's. */
  addRemotePod(pod: PodIdentity): NetNamespace {
    const device = deviceOf(pod).replace("cali", "peer");
    // Without a route, reverse path filtering would expect the packets on the tunnel. Without a gateway, the route
    // would look like that of a local pod.
    return this.addPod(pod, device, [
      `neighbor add ${GATEWAY} lladdr ${POD_MAC} dev ${device}`,
      `route add ${pod.address}/32 via ${GATEWAY} dev ${device} onlink`,
    ]);
  }

  /** True if an nftables set on the agent's host has the address. */
  hasInSet(address: string): boolean {
    const sets = withoutConnectionSets(this.#nft("list sets ip"));
    return new RegExp(`\\b${address.replaceAll(".", String.raw`\.`)}\\b`).test(sets);
  }

  /** True if the agent's host has an nftables table of this name. */
  hasTable(name: string): boolean {
    return this.#nft("list tables").includes(` ${name}\n`);
  }

  /** Changes the agent's table and undoes the change, in one transaction. */
  touchRules(): void {
    this.#nft("add chain ip calico touched; delete chain ip calico touched");
  }

  /** Returns the JSON records that a role's processes have logged so far. */
  log(role: Role): ReturnType<Program["log"]> {
    return must(this.#running.get(role), `a started ${role}`).log();
  }

  async stop(roles: readonly Role[] = this.roles): Promise<void> {
    for (const role of roles) await this.#running.get(role)?.stop("SIGKILL");
  }

  #pid(role: Role): number {
    const program = this.#running.get(role);
    program?.assertRunning();
    return program?.pid ?? 0;
  }

  #nft(command: string): string {
    return this.host.run(() => execFileSync("nft", [command], { encoding: "utf8", maxBuffer: 1 << 26 }));
  }
}
