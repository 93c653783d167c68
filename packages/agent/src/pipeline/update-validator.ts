import type { Rejection } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { createWireValidator } from "@bulrush/convert";
import { errorAt, formatIssue, type Issue, type PeerGroup, type Update, type WorkloadEndpoint } from "@bulrush/model";
import type { Logger } from "@bulrush/runtime";

interface UpdateValidatorOptions {
  readonly logger: Logger;
  /** Called once for each invalid update. */
  readonly onInvalid: () => void;
  /** Called after each batch with all policies that are invalid now. */
  readonly onRejections: (rejections: readonly Rejection[]) => void;
}

/**
 * Checks the updates before the calculation graph gets them, because a newer Typha can accept what this agent cannot.
 *
 * Invariant: `#invalidPolicies` has the policies whose latest update since the last reset was invalid, by path.
 */
export class UpdateValidator {
  readonly #options: UpdateValidatorOptions;
  readonly #invalidPolicies = new Map<string, Rejection>();
  readonly #validate = createWireValidator(
    (update, issues, outcome) => this.#report(update, issues, outcome),
    ({ path }) => this.#invalidPolicies.delete(path),
  );

  constructor(options: UpdateValidatorOptions) {
    this.#options = options;
  }

  /** Returns the updates, with each invalid one replaced so that it fails closed. */
  validate(updates: readonly Update[]): readonly Update[] {
    const valid = this.#validate(updates);
    this.#options.onRejections([...this.#invalidPolicies.values()]);
    return valid;
  }

  /**
   * Turns the update into a deletion if its workloads request source IP spoofing and WorkloadSourceSpoofing is
   * not "Any".
   */
  rejectSpoofing(update: Update, values: Pick<FelixConfig, "WorkloadSourceSpoofing">): Update {
    if (values.WorkloadSourceSpoofing === "Any") return update;
    // A group has no pod names to log. The node of each pod reports it.
    if (update.key.type === "PeerGroup" && (update.value as PeerGroup | undefined)?.spoofs === true)
      return { ...update, value: undefined };
    if (update.key.type !== "WorkloadEndpoint") return update;
    if (!(update.value as WorkloadEndpoint | undefined)?.allow_spoofed_source_ips?.length) return update;
    this.#report(
      update,
      [errorAt(["allow_spoofed_source_ips"], "Source IP spoofing requires WorkloadSourceSpoofing=Any")],
      "removed",
    );
    return { ...update, value: undefined };
  }

  onReset(): void {
    this.#invalidPolicies.clear();
  }

  #report({ key, path }: Update, issues: readonly Issue[], outcome: string): void {
    const messages = issues.map(formatIssue);
    if (key.type === "Policy") {
      const { kind, namespace, name } = key;
      this.#invalidPolicies.set(path, { kind, namespace, name, reason: `${messages[0]} (${outcome})` });
    }
    this.#options.onInvalid();
    this.#options.logger.warn("Invalid update", { path, issues: messages, outcome });
  }
}
