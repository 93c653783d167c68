import { hasUnconfirmedAddresses, type Update, type WorkloadEndpoint } from "@bulrush/model";

interface Holder {
  readonly path: string;
  readonly workload: string;
  readonly nets: readonly string[];
}

interface Duplicate {
  readonly workload: string;
  readonly net: string;
  isReported: boolean;
}

/**
 * Finds workloads that are assigned an address that a local workload already has. Only local addresses are indexed, so
 * memory does not grow with the cluster, and the node of the earlier workload is the one that reports the duplicate.
 */
export class DuplicateAddresses {
  readonly #localByPath = new Map<string, Holder>();
  readonly #localByNet = new Map<string, Holder>();
  readonly #duplicates = new Map<string, Duplicate>();

  onWorkload({ path, value }: Update, workload: string, isLocal: boolean): void {
    const endpoint = value as WorkloadEndpoint | undefined;
    const isAssigned = endpoint !== undefined && !hasUnconfirmedAddresses(endpoint);
    const nets = isAssigned ? (endpoint.ipv4_nets ?? []).concat(endpoint.ipv6_nets ?? []) : [];
    if (isLocal) this.#setLocal({ path, workload, nets });
    const net = nets.find((candidate) => (this.#localByNet.get(candidate)?.path ?? path) !== path);
    if (net === undefined) this.#duplicates.delete(path);
    else if (this.#duplicates.get(path)?.net !== net) this.#duplicates.set(path, { workload, net, isReported: false });
  }

  /**
   * Reports each newly duplicated workload IP address once. An address that only moved between workloads since the last
   * flush is not reported.
   */
  flush(report: (workload: string, net: string, holder: string, isLocal: boolean) => void): void {
    for (const [path, duplicate] of this.#duplicates) {
      const holder = this.#localByNet.get(duplicate.net);
      if (holder === undefined) {
        this.#duplicates.delete(path);
        const successor = this.#localByPath.get(path);
        if (successor !== undefined) this.#setLocal(successor);
      } else if (!duplicate.isReported)
        report(duplicate.workload, duplicate.net, holder.workload, this.#localByPath.has(path));
      duplicate.isReported = true;
    }
  }

  #setLocal(holder: Holder): void {
    const old = this.#localByPath.get(holder.path);
    for (const net of old?.nets ?? []) if (this.#localByNet.get(net) === old) this.#localByNet.delete(net);
    for (const net of holder.nets) if (!this.#localByNet.has(net)) this.#localByNet.set(net, holder);
    if (holder.nets.length > 0) this.#localByPath.set(holder.path, holder);
    else this.#localByPath.delete(holder.path);
  }
}
