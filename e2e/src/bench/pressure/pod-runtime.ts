import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { execa } from "execa";
import { DEBIAN_PLUGINS } from "../../harness/cni-plugins.ts";
import type { KubeAdmin, KubeObject } from "../../harness/kube/kube-admin.ts";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { nodeName } from "../processes/workload.ts";

export const POD_CIDR = "10.79.0.0/24";
export const CNI_RESULTS = "/var/lib/cni/results";
const NETWORK = {
  cniVersion: "1.0.0",
  name: "pods",
  type: "bridge",
  isDefaultGateway: true,
  ipam: { type: "host-local", subnet: POD_CIDR },
};
/** The time from a pod's attachment until its container runs. */
const CONTAINER_START_MS = 300;
/** The kubelet notices that a container has started or stopped within this time. */
const RELIST_MS = 1000;

export interface LocalPod {
  readonly object: KubeObject;
  readonly network: NetNamespace;
  /** Resolves once the pod's status has its address. */
  readonly reported: Promise<unknown>;
}

/** Does the work of the kubelet and the container runtime on the measured node, with the `bridge` CNI plugin. */
export class PodRuntime {
  readonly #admin: KubeAdmin;
  readonly #host: NetNamespace;
  #serial = 0;

  constructor(admin: KubeAdmin, host: NetNamespace) {
    this.#admin = admin;
    this.#host = host;
    mkdirSync(CNI_RESULTS, { recursive: true });
  }

  /** Creates and attaches a pod. Resolves when its container would start. */
  async start(namespace: string, app: string): Promise<LocalPod> {
    const name = `local-${this.#serial++}`;
    const object = await this.#admin.create({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { namespace, name, labels: { app } },
      spec: { nodeName: nodeName(0), containers: [{ name: "main", image: "main" }] },
    });
    const network = NetNamespace.create(name);
    const result = JSON.parse(await this.#callPlugin("ADD", network)) as { ips: { address: string }[] };
    const identity = { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: name, K8S_POD_UID: object.metadata["uid"] };
    const record = { kind: "cniCacheV1", containerId: name, ifName: "eth0", cniArgs: Object.entries(identity), result };
    writeFileSync(resultFile(network), JSON.stringify(record));
    await sleep(CONTAINER_START_MS);
    const podIPs = result.ips.map(({ address }) => ({ ip: address.split("/")[0] }));
    const status = { phase: "Running", podIP: podIPs[0]?.ip, podIPs };
    const reported = sleep(RELIST_MS).then(() => this.#admin.patch(object, { status }, "status"));
    return { object, network, reported };
  }

  async delete({ object, network, reported }: LocalPod): Promise<void> {
    await reported;
    await this.#callPlugin("DEL", network);
    rmSync(resultFile(network));
    network.close();
    await sleep(RELIST_MS);
    await this.#admin.delete(object);
  }

  async #callPlugin(command: "ADD" | "DEL", network: NetNamespace): Promise<string> {
    const env = {
      CNI_COMMAND: command,
      CNI_PATH: DEBIAN_PLUGINS,
      CNI_CONTAINERID: network.name,
      CNI_NETNS: network.path,
      CNI_IFNAME: "eth0",
    };
    const plugin = join(DEBIAN_PLUGINS, NETWORK.type);
    const { stdout } = await this.#host.run(() => execa(plugin, { env, input: JSON.stringify(NETWORK) }));
    return stdout;
  }
}

function resultFile({ name }: NetNamespace): string {
  return join(CNI_RESULTS, `${NETWORK.name}-${name}-eth0`);
}
