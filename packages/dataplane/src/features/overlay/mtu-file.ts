import type { Encapsulation, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Underlay } from "./underlay.ts";

/**
 * Writes the pod MTU to a file that the CNI plugin reads. The MTU fits every enabled tunnel, so the file is not written
 * until the encapsulation is known.
 */
export class MtuFile implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #underlay: Underlay;
  #encapsulation: Encapsulation | undefined;
  #isStale = true;
  #written: string | undefined;

  constructor(config: DataplaneConfig, underlay: Underlay) {
    this.#config = config;
    this.#underlay = underlay;
    underlay.onChange.add(() => {
      this.#isStale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg !== "Encapsulation") return;
    this.#encapsulation = message;
    this.#isStale = true;
  }

  apply(context: ApplyContext): void {
    const { files } = context.kernel;
    const path = this.#config.MTUFile;
    if (path === "" || !this.#isStale || this.#encapsulation === undefined) return;
    const text = String(this.#underlay.podMtu(this.#encapsulation));
    try {
      this.#written ??= files.read(path);
      if (text !== this.#written) files.write(path, text);
    } catch (error) {
      this.#written = undefined;
      context.fail(`write the pod MTU to ${path}`, error);
      return;
    }
    this.#written = text;
    this.#isStale = false;
  }
}
