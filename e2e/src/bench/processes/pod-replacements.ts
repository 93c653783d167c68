import { must, seededRandom } from "@bulrush/base";
import type { Pod, Workload, Write } from "./workload.ts";

/** Keeps a single large app, such as a DaemonSet, from taking up a whole measurement. */
const MAX_ROLLOUT_PODS = 15;

/**
 * Full events in which addresses pass to other pods. A remote pod is deleted, and then its app gets a new pod at the
 * address that has been free the longest. Half of the replacements belong to rollouts, and the others are scattered.
 */
export class PodReplacements {
  readonly #workload: Workload;
  readonly #random = seededRandom(4);
  /** The deleted pods whose addresses are unused, oldest first. */
  readonly #free: Pod[] = [];
  readonly #events = this.#generateEvents();

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  /** Deletes `count` pods for good. Each address that is released later stays unused for that many replacements. */
  freeAddresses(count: number): Write[] {
    return Array.from({ length: count }, () => this.#delete(this.#randomPod())).flat();
  }

  /** Returns the writes of a deletion and of a creation in turn. */
  nextEvent(): readonly Write[] {
    return this.#events.next().value;
  }

  *#generateEvents(): Generator<readonly Write[], never> {
    for (;;) {
      const { appNumber } = this.#randomPod();
      const rollout = this.#workload.runningRemotePods().filter((pod) => pod.appNumber === appNumber);
      for (const pod of rollout.slice(0, MAX_ROLLOUT_PODS)) {
        if (this.#workload.isRunning(pod)) yield* this.#replace(pod);
        yield* this.#replace(this.#randomPod());
      }
    }
  }

  *#replace(pod: Pod): Generator<readonly Write[]> {
    yield this.#delete(pod);
    const previousOwner = must(this.#free.shift(), "a free address");
    yield this.#workload.fullEvent(this.#workload.addSuccessor(previousOwner, pod));
  }

  #delete(pod: Pod): readonly Write[] {
    this.#free.push(pod);
    return this.#workload.toggle(pod);
  }

  #randomPod(): Pod {
    const pods = this.#workload.runningRemotePods();
    return must(pods[Math.floor(this.#random() * pods.length)], "a remote pod");
  }
}
