import { Backoff, type CancelTimer, hasCode, messageOf, setOrDelete } from "@bulrush/base";
import { hostNets, isPodOf, isStaticUid, workloadNets } from "@bulrush/calc";
import type { PodAddressWriter } from "@bulrush/datastore";
import { hasEarlyAddresses, type Update, type WorkloadEndpoint } from "@bulrush/model";
import { parseResourceVersion, type Sandbox } from "@bulrush/proto";
import type { Runtime } from "@bulrush/runtime";
import type { SyncClient } from "@bulrush/sync-client";

const RETRY = { initialMs: 200, maxMs: 10_000 } as const;
/** How long a pod waits after the API server has refused its write. The permission may be granted later. */
export const FORBIDDEN_RETRY_MS = 30_000;
/** Pods whose addresses are being written at one time. The other pods wait. */
const MAX_CONCURRENT_WRITES = 16;

export interface AddressPublisherOptions extends Runtime {
  readonly hostname: string;
  readonly write: PodAddressWriter["write"];
  readonly isPermitted: PodAddressWriter["isPermitted"];
  /** Called when a new pod is waiting only for the stream. */
  readonly expectPod: SyncClient["expectPod"];
  /** Called when {@link AddressPublisher.canPublish} has changed. */
  readonly onAbilityChange: () => void;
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
  /** The local endpoints as the datastore has them, by `namespace/name`. */
  readonly #endpoints = new Map<string, WorkloadEndpoint>();
  /**
   * The last completed write to each pod. A write that found no pod is forgotten when the pod's endpoint changes, and a
   * removal when the endpoint shows it.
   */
  readonly #written = new Map<string, Annotation & { readonly isMissing?: true }>();
  readonly #writing = new Set<string>();
  /** The pods whose last write failed. One that is waiting has a timer, and does not delay the others. */
  readonly #retries = new Map<string, { readonly backoff: Backoff; cancel?: CancelTimer | undefined }>();
  /** The pods whose endpoint or sandboxes changed since their annotation was last found to be right. */
  readonly #unchecked = new Set<string>();
  /** For each pod that is waiting for the stream, the function that ends the wait. */
  readonly #expected = new Map<string, () => void>();
  #sandboxes: ReadonlySet<Sandbox> | undefined;
  #isInSync = false;
  #isForbidden = false;
  #canPublish = true;
  #isStopped = false;

  constructor(options: AddressPublisherOptions) {
    this.#options = options;
  }

  /** False from a write that failed for want of the permission or the configuration, until a write succeeds. */
  get canPublish(): boolean {
    return this.#canPublish;
  }

  onUpdates(updates: readonly Update[]): void {
    const { hostname } = this.#options;
    let hasChanged = false;
    for (const { key, value } of updates) {
      if (key.type !== "WorkloadEndpoint" || key.hostname !== hostname || key.orchestrator !== "k8s") continue;
      this.#setEndpoint(key.workload, value as WorkloadEndpoint | undefined);
      hasChanged = true;
    }
    if (hasChanged) this.#reconcile();
  }

  onReset(): void {
    // Until the endpoints are back, every running pod would look new.
    this.#isInSync = false;
    for (const workload of this.#endpoints.keys()) this.#unchecked.add(workload);
    this.#endpoints.clear();
  }

  onInSync(): void {
    this.#isInSync = true;
    this.#reconcile();
  }

  setSandboxes(sandboxes: readonly Sandbox[]): void {
    const previous = this.#sandboxes ?? new Set<Sandbox>();
    this.#sandboxes = new Set(sandboxes);
    for (const { workload } of previous.symmetricDifference(this.#sandboxes)) this.#unchecked.add(workload);
    this.#reconcile();
  }

  stop(): void {
    this.#isStopped = true;
    for (const { cancel } of this.#retries.values()) cancel?.();
  }

  #setEndpoint(workload: string, endpoint: WorkloadEndpoint | undefined): void {
    setOrDelete(this.#endpoints, workload, endpoint);
    this.#unchecked.add(workload);
    const last = this.#written.get(workload);
    const isRemoved = last?.addresses.length === 0 && !hasEarlyAddresses(endpoint ?? {});
    if (last?.isMissing || isRemoved) this.#written.delete(workload);
  }

  /** Whether a pod has a sandbox, and the stream has not delivered what the pod needs to get a network. */
  #isWaiting(workload: string): boolean {
    const endpoint = this.#endpoints.get(workload);
    const sandboxes = [...(this.#sandboxes ?? [])].filter((each) => each.workload === workload && each.uid !== "");
    const isServed = (sandbox: Sandbox): boolean =>
      endpoint !== undefined && isPodOf(sandbox, endpoint) && (!this.#canPublish || hasAddressesOf(sandbox, endpoint));
    return sandboxes.length > 0 && !sandboxes.some(isServed);
  }

  #expect(workload: string, revision?: bigint): void {
    this.#endWait(workload);
    if (this.#isWaiting(workload)) this.#expected.set(workload, this.#options.expectPod(revision));
  }

  #endWait(workload: string): void {
    this.#expected.get(workload)?.();
    this.#expected.delete(workload);
  }

  #reconcile(): void {
    if (!this.#isInSync || this.#sandboxes === undefined || this.#isStopped) return;
    for (const workload of this.#unchecked.intersection(this.#expected))
      if (!this.#isWaiting(workload)) this.#endWait(workload);
    const unchecked = [...this.#sandboxes].filter(({ workload }) => this.#unchecked.has(workload));
    const sandboxes = Map.groupBy(unchecked, ({ workload }) => workload);
    // The newest sandboxes come first, because their packets are waiting.
    for (const workload of new Set([...sandboxes.keys(), ...this.#unchecked])) {
      if (this.#writing.size >= MAX_CONCURRENT_WRITES) return;
      if (this.#writing.has(workload) || this.#retries.get(workload)?.cancel !== undefined) continue;
      const endpoint = this.#endpoints.get(workload);
      const sandbox = sandboxes.get(workload)?.find((other) => endpoint === undefined || isPodOf(other, endpoint));
      const next = this.#nextWrite(sandbox, endpoint, this.#written.get(workload));
      if (next !== undefined) void this.#write(workload, next, sandbox);
      else {
        this.#unchecked.delete(workload);
        this.#retries.delete(workload);
        if (endpoint === undefined && sandbox === undefined) this.#written.delete(workload);
      }
    }
  }

  /** Returns the value to write to a pod, or `undefined` if its annotation is right or a write has made it so. */
  #nextWrite(sandbox?: Sandbox, endpoint?: WorkloadEndpoint, last?: Annotation): Annotation | undefined {
    const isEarly = endpoint !== undefined && hasEarlyAddresses(endpoint);
    const isNeeded = sandbox !== undefined && (isEarly || !hasAddressesOf(sandbox, endpoint));
    if (!isNeeded) {
      const mayExist = last === undefined ? isEarly : last.addresses.length > 0;
      return mayExist ? { uid: last?.uid ?? sandbox?.uid ?? "", addresses: [] } : undefined;
    }
    // Like the status, the annotation has one address per family.
    const ipv4 = sandbox.addresses.find((address) => !address.includes(":"));
    const ipv6 = sandbox.addresses.find((address) => address.includes(":"));
    const addresses = [ipv4, ipv6].filter((address) => address !== undefined);
    const isWritten = last?.uid === sandbox.uid && last.addresses.join() === addresses.join();
    return isWritten ? undefined : { uid: sandbox.uid, addresses };
  }

  async #write(workload: string, annotation: Annotation, sandbox: Sandbox | undefined): Promise<void> {
    const { logger, onMissing, write } = this.#options;
    const [namespace = "", name = ""] = workload.split("/");
    const { addresses, uid } = annotation;
    this.#writing.add(workload);
    try {
      const version = await write({ namespace, name, uid, isStatic: isStaticUid(uid) }, addresses);
      this.#written.set(workload, annotation);
      this.#isForbidden = false;
      this.#setCanPublish(true);
      this.#expect(workload, parseResourceVersion(version));
    } catch (error) {
      if (this.#isStopped) return;
      if (hasCode(error, "DATASTORE_NOT_FOUND")) {
        this.#written.set(workload, { ...annotation, isMissing: true });
        if (sandbox !== undefined) onMissing(sandbox);
      } else if (hasCode(error, "DATASTORE_UNAUTHORIZED") || hasCode(error, "DATASTORE_BAD_CONFIG")) {
        if (!this.#isForbidden)
          logger.info("Cannot publish pod addresses early; other nodes learn them from the status of each pod", {
            reason: messageOf(error),
          });
        this.#isForbidden = true;
        const isFirstRefusal = !this.#retries.has(workload);
        this.#retry(workload, FORBIDDEN_RETRY_MS);
        if (this.#canPublish && (await this.#affectsEveryPod(error))) this.#setCanPublish(false);
        if (isFirstRefusal && !this.#canPublish) this.#expect(workload);
      } else {
        if (this.#retries.size === 0) logger.warn("Failed to publish a pod's addresses; retrying", { workload, error });
        this.#retry(workload);
      }
    } finally {
      this.#writing.delete(workload);
    }
    this.#reconcile();
  }

  /**
   * Returns whether a refusal is known not to depend on the pod. A tenant may be able to make admission refuse writes
   * to its pod, which must not let that pod skip its wait.
   */
  async #affectsEveryPod(refusal: unknown): Promise<boolean> {
    if (hasCode(refusal, "DATASTORE_BAD_CONFIG")) return true;
    const isPermitted = await this.#options.isPermitted().catch(() => undefined);
    return isPermitted === false;
  }

  #setCanPublish(canPublish: boolean): void {
    if (canPublish === this.#canPublish || this.#isStopped) return;
    this.#canPublish = canPublish;
    this.#options.onAbilityChange();
  }

  /** Tries a pod again after `delayMs`, or by default with backoff. */
  #retry(workload: string, delayMs?: number): void {
    const { clock, random } = this.#options;
    const retry = this.#retries.get(workload) ?? { backoff: new Backoff(RETRY, random) };
    retry.cancel = clock.after(delayMs ?? retry.backoff.nextMs(), () => {
      retry.cancel = undefined;
      this.#reconcile();
    });
    this.#retries.set(workload, retry);
  }
}

/** Returns whether an endpoint has addresses, and all of them are the sandbox's. */
function hasAddressesOf(sandbox: Sandbox, endpoint: WorkloadEndpoint | undefined): boolean {
  const streamed = workloadNets(endpoint);
  const nets = hostNets(sandbox.addresses);
  return streamed.length > 0 && streamed.every((net) => nets.includes(net));
}
