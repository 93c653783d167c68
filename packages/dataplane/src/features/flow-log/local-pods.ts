import type { StateWorkload } from "@bulrush/calc";
import type { Sandbox, ToDataplane } from "@bulrush/proto";
import { addressesOf, workloadKey } from "../../core/workload-endpoints.ts";

/** A local workload, for as long as it keeps its addresses. */
export interface Pod {
  workload: StateWorkload;
  readonly addresses: readonly string[];
  /** Absent unless the workload's name has one. */
  readonly namespace: string | undefined;
  /** Set if the pod has several veths. */
  readonly sandbox?: Sandbox | undefined;
}

/** Tracks which local workload has each address. */
export class LocalPods {
  readonly #byKey = new Map<string, Pod>();
  readonly #byAddress = new Map<string, Pod>();
  readonly #beforeRelease: (addresses: readonly string[]) => void;
  #sandboxes: readonly Sandbox[] = [];

  /** @param beforeRelease Called while a pod that is about to lose an address still has it. */
  constructor(beforeRelease: (addresses: readonly string[]) => void) {
    this.#beforeRelease = beforeRelease;
  }

  at(address: string): Pod | undefined {
    return this.#byAddress.get(address);
  }

  /** Returns true if the container runtime has a Kubernetes pod with this address, whether or not it has an endpoint. */
  hasSandboxAt(address: string): boolean {
    return this.#sandboxes.some(({ addresses, uid }) => uid !== "" && addresses.includes(address));
  }

  addresses(): Iterable<string> {
    return this.#byAddress.keys();
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "SandboxesUpdate") this.#sandboxes = message.sandboxes;
    if (message.msg !== "WorkloadEndpointUpdate" && message.msg !== "WorkloadEndpointRemove") return;
    const key = workloadKey(message.id);
    const old = this.#byKey.get(key);
    const workload = message.msg === "WorkloadEndpointUpdate" ? message : undefined;
    const addresses = workload ? addressesOf(workload.endpoint) : [];
    if (workload && old?.addresses.join() === addresses.join()) {
      old.workload = workload;
      return;
    }
    if (old !== undefined || addresses.some((address) => this.#byAddress.has(address)))
      this.#beforeRelease([...(old?.addresses ?? []), ...addresses]);
    for (const address of old?.addresses ?? []) if (this.at(address) === old) this.#byAddress.delete(address);
    this.#byKey.delete(key);
    if (workload === undefined) return;
    const sandbox = this.#sandboxes.find(({ otherVeths }) => addresses.includes(otherVeths?.addresses[0] ?? ""));
    const namespace = /^([^/]+)\//.exec(workload.id.workload)?.[1];
    const pod = { workload, addresses, sandbox, namespace };
    this.#byKey.set(key, pod);
    for (const address of addresses) this.#byAddress.set(address, pod);
  }
}
