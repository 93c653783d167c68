import type { Update } from "@bulrush/model";

/**
 * Tells a node that joins a cluster from one that was running when Bulrush was installed.
 *
 * Invariant: `#createdMs` is the last creation time of the ClusterInformation that the datastore has stated, or NaN.
 */
export class InstallTime {
  #createdMs = NaN;

  onInput(updates: readonly Update[]): void {
    for (const { key, value } of updates) {
      const isCreationTime = key.type === "GlobalConfig" && key.name === "ClusterInformationCreated";
      if (isCreationTime && value !== undefined) this.#createdMs = Date.parse(value as string);
    }
  }

  /** Returns whether Bulrush is known to have been installed before a Unix time in milliseconds. */
  isBefore(timeMs: number): boolean {
    return this.#createdMs < timeMs;
  }
}
