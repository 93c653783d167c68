import { join } from "node:path";
import type { AgentLaunch, ManagerLaunch, TyphaLaunch } from "../launcher.ts";
import { managerEnv } from "../manager.ts";
import type { Env } from "../program.ts";
import { issueSyncTls, type SyncTls } from "../tls.ts";
import { ADMIN_PORT, replicaPort, SYNC_PORT, WORK_DIR } from "./layout.ts";
import { FABRIC_ADDRESS } from "./network.ts";
import type { LabOptions } from "./options.ts";

const TYPHA_HEALTH_PORT = 9098;
const TYPHA_METRICS_PORT = 9091;

/** Derives the paths of a lab and the settings of its daemons from the lab's options. */
export class LabSettings {
  readonly workDir: string;
  readonly manifestDir: string;
  /** The index of each Typha replica. */
  readonly replicas: readonly number[];
  readonly #options: LabOptions;
  #tls: SyncTls | undefined;

  constructor(options: LabOptions) {
    this.#options = options;
    this.workDir = options.workDir ?? WORK_DIR;
    this.manifestDir = options.manifestDir ?? join(this.workDir, "manifests");
    this.replicas = Array.from({ length: options.typhas ?? 1 }, (_, replica) => replica);
  }

  get isStandalone(): boolean {
    return this.replicas.length === 0;
  }

  /** Issued on first use, because a standalone lab needs no certificates. */
  get tls(): SyncTls {
    this.#tls ??= issueSyncTls();
    return this.#tls;
  }

  agentSocket(host: string): string {
    return this.isStandalone ? join(this.workDir, `agent-${host}.sock`) : join(this.agentStateDir(host), "agent.sock");
  }

  agentStateDir(host: string): string {
    return join(this.workDir, `state-${host}`);
  }

  typha(replica: number, datastore: Env, env: Env): TyphaLaunch {
    const isFirst = replica === 0;
    return {
      logFile: join(this.workDir, isFirst ? "typha.log" : `typha-${replica}.log`),
      datastore,
      host: FABRIC_ADDRESS,
      port: replicaPort(SYNC_PORT, replica),
      adminPort: replicaPort(ADMIN_PORT, replica),
      health: isFirst ? true : replicaPort(TYPHA_HEALTH_PORT, replica),
      metrics: isFirst ? true : replicaPort(TYPHA_METRICS_PORT, replica),
      tls: this.tls.server,
      env: { TYPHA_SHUTDOWNTIMEOUTSECS: "5", ...this.#options.typhaEnv, ...env },
    };
  }

  agent(host: string, datastore: Env, env: Env): AgentLaunch {
    const overrides = { ...this.#options.agentEnv, ...env };
    const common: AgentLaunch = {
      logFile: join(this.workDir, `agent-${host}.log`),
      hostname: host,
      health: true,
      stateDir: this.agentStateDir(host),
      adminSocket: this.agentSocket(host),
    };
    if (this.isStandalone) {
      const statusDir = join(this.workDir, `run-${host}`);
      return { ...common, datastore, env: { FELIX_ENDPOINTSTATUSPATHPREFIX: statusDir, ...overrides } };
    }
    return {
      ...common,
      typha: this.replicas.map((replica) => `${FABRIC_ADDRESS}:${replicaPort(SYNC_PORT, replica)}`).join(","),
      tls: this.tls.client,
      env: {
        // The hosts stand for nodes, whatever the datastore.
        FELIX_STANDALONE: "false",
        // Disable the endpoint status and MTU files, because all simulated hosts share one file system.
        FELIX_ENDPOINTSTATUSPATHPREFIX: "none",
        FELIX_MTUFILE: "none",
        ...overrides,
      },
    };
  }

  manager(datastore: Env, env: Env): ManagerLaunch {
    const common: ManagerLaunch = {
      logFile: join(this.workDir, "manager.log"),
      datastore,
      health: true,
      stateDir: join(this.workDir, "state-manager"),
    };
    if (this.isStandalone) return { ...common, host: "127.0.0.1", env };
    const typhaAccess = managerEnv({ host: FABRIC_ADDRESS, port: SYNC_PORT }, this.tls);
    return { ...common, host: FABRIC_ADDRESS, metrics: true, env: { ...typhaAccess, ...env } };
  }
}
