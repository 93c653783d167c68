import { Backoff, type CancelTimer, type Clock, hasCode, messageOf } from "@bulrush/base";
import { hostNets, isPodOf, podCidrsOf, workloadNets } from "@bulrush/calc";
import type { PodAddressWriter } from "@bulrush/datastore";
import { areWithin } from "@bulrush/ip";
import { hasEarlyAddresses, type NodeResource, type Update, type WorkloadEndpoint } from "@bulrush/model";
import type { Sandbox } from "@bulrush/proto";
import type { Logger } from "@bulrush/service";
import { isStaticUid } from "./cni-result.ts";

const RETRY = { initialMs: 200, maxMs: 10_000 } as const;
/** How long to stop writing after the API server has refused a write. The permission may be granted later. */
export const FORBIDDEN_RETRY_MS = 30_000;
const MAX_CONCURRENT_WRITES = 16;

export interface AddressPublisherOptions {
  readonly hostname: string;
  readonly clock: Clock;
  readonly random: () => number;
  readonly logger: Logger;
  readonly write: PodAddressWriter["write"];
  /** Called when the API server says that it has no pod for a sandbox. */
  readonly onMissing: (sandbox: Sandbox) => void;
}

/** The value of a pod's annotation. No addresses means no annotation. */
interface Annotation {
  readonly uid: string;
  readonly addresses: readonly string[];
}

/**
 * Publishes the addresses of local pods in their annotation, from the creation of the sandbox until the datastore has
 * them from another source. Other nodes then admit a pod's first connection, and a copy of a running pod carries no
 * address. An annotation that matches no sandbox, as after a reboot, is removed.
 *
 * Invariant: each pod has at most one write in progress.
 */
export class AddressPublisher {
  readonly #options: AddressPublisherOptions;
  readonly #backoff: Backoff;
  /** The local endpoints as the datastore has them, by `namespace/name`. */
  readonly #endpoints = new Map<string, WorkloadEndpoint>();
  /**
   * The last completed write to each pod. A write that found no pod is forgotten when the pod's endpoint changes, and a
   * removal when the endpoint shows it.
   */
  readonly #written = new Map<string, Annotation & { readonly isMissing?: true }>();
  readonly #writing = new Set<string>();
  #podCidrs: readonly string[] = [];
  #sandboxes: readonly Sandbox[] | undefined;
  #cancelPause: CancelTimer | undefined;
  #isInSync = false;
  #isForbidden = false;
  #isStopped = false;

  constructor(options: AddressPublisherOptions) {
    this.#options = options;
    this.#backoff = new Backoff(RETRY, options.random);
  }

  onUpdates(updates: readonly Update[]): void {
    const { hostname } = this.#options;
    let hasChanged = false;
    for (const { key, value } of updates) {
      if (key.type === "WorkloadEndpoint" && key.hostname === hostname && key.orchestrator === "k8s") {
        this.#setEndpoint(key.workload, value as WorkloadEndpoint | undefined);
      } else if (key.type === "Resource" && key.kind === "Node" && key.name === hostname)
        this.#podCidrs = value === undefined ? [] : podCidrsOf(value as NodeResource);
      else continue;
      hasChanged = true;
    }
    if (hasChanged) this.#reconcile();
  }

  onInSync(): void {
    this.#isInSync = true;
    this.#reconcile();
  }

  setSandboxes(sandboxes: readonly Sandbox[]): void {
    this.#sandboxes = sandboxes;
    this.#reconcile();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelPause?.();
  }

  #setEndpoint(workload: string, endpoint: WorkloadEndpoint | undefined): void {
    if (endpoint === undefined) this.#endpoints.delete(workload);
    else this.#endpoints.set(workload, endpoint);
    const last = this.#written.get(workload);
    const isRemoved = last?.addresses.length === 0 && !hasEarlyAddresses(endpoint ?? {});
    if (last?.isMissing || isRemoved) this.#written.delete(workload);
  }

  #reconcile(): void {
    if (!this.#isInSync || this.#sandboxes === undefined || this.#isStopped || this.#cancelPause !== undefined) return;
    const sandboxes = Map.groupBy(this.#sandboxes, ({ workload }) => workload);
    for (const workload of new Set([...sandboxes.keys(), ...this.#endpoints.keys(), ...this.#written.keys()])) {
      if (this.#writing.size >= MAX_CONCURRENT_WRITES) return;
      if (this.#writing.has(workload)) continue;
      const endpoint = this.#endpoints.get(workload);
      const sandbox = sandboxes.get(workload)?.find((other) => endpoint === undefined || isPodOf(other, endpoint));
      const next = this.#nextWrite(sandbox, endpoint, this.#written.get(workload));
      if (next !== undefined) void this.#write(workload, next, sandbox);
      else if (endpoint === undefined && sandbox === undefined) this.#written.delete(workload);
    }
  }

  /** Returns the value to write to a pod, or `undefined` if its annotation is right or a write has made it so. */
  #nextWrite(sandbox?: Sandbox, endpoint?: WorkloadEndpoint, last?: Annotation): Annotation | undefined {
    const isEarly = endpoint !== undefined && hasEarlyAddresses(endpoint);
    const streamed = workloadNets(endpoint);
    const nets = hostNets(sandbox?.addresses ?? []);
    const matches = streamed.length > 0 && streamed.every((net) => nets.includes(net));
    const isNeeded = sandbox !== undefined && (isEarly || !matches) && areWithin(nets, this.#podCidrs);
    if (!isNeeded) {
      const mayExist = last === undefined ? isEarly : last.addresses.length > 0;
      return mayExist ? { uid: last?.uid ?? sandbox?.uid ?? "", addresses: [] } : undefined;
    }
    // Like the status, the annotation has one address per family.
    const addresses = [false, true].flatMap((v6) => sandbox.addresses.find((ip) => ip.includes(":") === v6) ?? []);
    const isWritten = last?.uid === sandbox.uid && last.addresses.join() === addresses.join();
    return isWritten ? undefined : { uid: sandbox.uid, addresses };
  }

  async #write(workload: string, annotation: Annotation, sandbox: Sandbox | undefined): Promise<void> {
    const { logger, onMissing, write } = this.#options;
    const [namespace = "", name = ""] = workload.split("/");
    const { addresses, uid } = annotation;
    this.#writing.add(workload);
    try {
      await write({ namespace, name, uid, isStatic: isStaticUid(uid) }, addresses);
      this.#written.set(workload, annotation);
      this.#backoff.reset();
      this.#isForbidden = false;
    } catch (error) {
      if (this.#isStopped) return;
      if (hasCode(error, "DATASTORE_NOT_FOUND")) {
        this.#written.set(workload, { ...annotation, isMissing: true });
        if (sandbox !== undefined) onMissing(sandbox);
      } else if (hasCode(error, "DATASTORE_UNAUTHORIZED") || hasCode(error, "DATASTORE_BAD_CONFIG")) {
        if (!this.#isForbidden)
          logger.info("Cannot publish pod addresses early; waiting for the status of each pod", {
            reason: messageOf(error),
          });
        // One refusal may concern only one pod, such as one that was recreated on another node.
        this.#pause(this.#isForbidden ? FORBIDDEN_RETRY_MS : RETRY.initialMs);
        this.#isForbidden = true;
      } else {
        if (this.#cancelPause === undefined)
          logger.warn("Failed to publish a pod's addresses; retrying", { workload, error });
        this.#pause(this.#backoff.nextMs());
      }
    } finally {
      this.#writing.delete(workload);
    }
    this.#reconcile();
  }

  #pause(delayMs: number): void {
    this.#cancelPause ??= this.#options.clock.after(delayMs, () => {
      this.#cancelPause = undefined;
      this.#reconcile();
    });
  }
}
