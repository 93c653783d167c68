import type { SyncStatus, Update } from "@bulrush/model";
import type { SyncClientCallbacks } from "../options.ts";

/** Test callbacks that record each call as a short string: `+name` (new), `~name` (updated) or `-name` (deleted). */
export class Recorder implements SyncClientCallbacks {
  readonly calls: string[] = [];
  readonly state: Map<string, unknown> = new Map();
  sequence = 0;
  /** While set, every callback returns this promise, which simulates a slow consumer. */
  gate: Promise<void> | undefined;

  onStatusUpdated(status: SyncStatus): void | Promise<void> {
    this.calls.push(status);
    return this.gate;
  }

  onUpdates(updates: readonly Update[]): void | Promise<void> {
    for (const { path, value, type } of updates) {
      this.calls.push(
        `${{ new: "+", updated: "~", deleted: "-", unknown: "?" }[type]}${path.slice(path.lastIndexOf("/") + 1)}`,
      );
      if (value === undefined) this.state.delete(path);
      else this.state.set(path, value);
    }
    return this.gate;
  }

  onSequence(sequence: number): void | Promise<void> {
    this.calls.push("#");
    this.sequence = sequence;
    return this.gate;
  }

  /** Clears the recorded calls and returns the updates among them. */
  takeUpdates(): string[] {
    return this.take().filter((call) => /^[-+~?]/.test(call));
  }

  /** Returns and clears the recorded calls. */
  take(): string[] {
    return this.calls.splice(0);
  }
}
