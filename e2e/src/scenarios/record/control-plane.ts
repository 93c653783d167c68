import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { fetchReadiness } from "../../harness/endpoints.ts";
import type { KubeAdmin } from "../../harness/kube/kube-admin.ts";
import { writeKubeconfig } from "../../harness/kube/kube-files.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { SYNC_PORT } from "../../harness/lab/layout.ts";
import { KubernetesStore } from "../../harness/lab/kubernetes-store.ts";
import { FABRIC_ADDRESS, LabNetwork } from "../../harness/lab/network.ts";
import { managerEnv } from "../../harness/manager.ts";
import { launchTypha } from "../../harness/launcher.ts";
import type { Env, Program } from "../../harness/program.ts";
import { agentTlsEnv, issueSyncTls, type SyncTls } from "../../harness/tls.ts";

export const DIRECTORY = "/run/record";
const API_ADDRESS = "10.96.0.1";
const NAMESPACE = "kube-system";
const TYPHA_HEALTH_PORT = 9098;
const KUBERNETES = { DATASTORE_TYPE: "kubernetes", KUBECONFIG: join(DIRECTORY, "kubeconfig") };

/** A real API server and a Typha that requires each client's token, in the namespace that routes between the nodes. */
export class RecordControlPlane {
  readonly network: LabNetwork;
  readonly admin: KubeAdmin;
  readonly tls: SyncTls = issueSyncTls();
  readonly typha: Program;

  private constructor(network: LabNetwork, admin: KubeAdmin) {
    this.network = network;
    this.admin = admin;
    this.typha = launchTypha({
      logFile: join(DIRECTORY, "typha.log"),
      datastore: KUBERNETES,
      tls: this.tls.server,
      health: true,
      env: {
        TYPHA_AGENTSERVICEACCOUNT: "bulrush-agent",
        TYPHA_MANAGERSERVICEACCOUNT: "bulrush-manager",
      },
    });
  }

  /** Must run in a lab, whose end also ends these processes. */
  static async start(): Promise<RecordControlPlane> {
    mkdirSync(DIRECTORY);
    const network = new LabNetwork();
    execFileSync("ip", ["address", "add", `${API_ADDRESS}/32`, "dev", "lo"]);
    const store = await KubernetesStore.start({ extraArgs: ["--bind-address=0.0.0.0"] });
    await store.sync([]);
    const { admin, files, port } = store.server;
    const { token } = await ShippedRole.install(admin);
    writeKubeconfig(KUBERNETES.KUBECONFIG, `https://${API_ADDRESS}:${port}`, files.caPem, token);
    await admin.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } });
    for (const name of ["bulrush-agent", "bulrush-manager"])
      await admin.create({ apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace: NAMESPACE } });
    const plane = new RecordControlPlane(network, admin);
    const isReady = async (): Promise<boolean> => (await fetchReadiness(TYPHA_HEALTH_PORT)).ready;
    await waitFor("Typha is ready", isReady, plane.typha.whileRunning);
    return plane;
  }

  /** Returns the credentials of the agent on `node`, which must exist. */
  async agentEnv(node: string): Promise<Env> {
    return {
      ...agentTlsEnv(this.tls.client),
      DATASTORE_TYPE: "kubernetes",
      FELIX_FELIXHOSTNAME: node,
      FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${SYNC_PORT}`,
      FELIX_TYPHATOKENFILE: await this.#issueToken("bulrush-agent", "bulrush-typha", node),
      FELIX_MANAGERTOKENFILE: await this.#issueToken("bulrush-agent", "bulrush-manager", node),
    };
  }

  /** Returns the credentials of a manager on `node`, which must exist. */
  async managerEnv(node: string): Promise<Env> {
    return {
      ...KUBERNETES,
      ...managerEnv({ host: FABRIC_ADDRESS, port: SYNC_PORT }, this.tls),
      MANAGER_TYPHATOKENFILE: await this.#issueToken("bulrush-manager", "bulrush-typha", node),
      MANAGER_AGENTSERVICEACCOUNT: "bulrush-agent",
    };
  }

  /** Returns the path of a new token that is bound to a node. */
  async #issueToken(account: string, audience: string, node: string): Promise<string> {
    const spec = { audiences: [audience], boundObjectRef: { apiVersion: "v1", kind: "Node", name: node } };
    const path = `/api/v1/namespaces/${NAMESPACE}/serviceaccounts/${account}/token`;
    const { body } = await this.admin.request("POST", path, { spec });
    const file = join(DIRECTORY, `${node}.${account}.${audience}.token`);
    writeFileSync(file, (body as { status: { token: string } }).status.token);
    return file;
  }
}
