import { isDeepStrictEqual } from "node:util";
import type { ToDataplane } from "@bulrush/proto";
import { workloadKey } from "../../core/workload-endpoints.ts";
import { shortPolicyId } from "../policy/render/names.ts";

/** Tells the edits of policy that is in use from the messages that pods cause as they come and go. */
export class PolicyEdits {
  readonly #policies = new Set<string>();
  readonly #profiles = new Set<string>();
  /** The tiers and profiles of each workload. */
  readonly #workloads = new Map<string, unknown>();

  /** Records a message, and returns true if it is such an edit. */
  onUpdate(message: ToDataplane): boolean {
    if (message.msg === "ActivePolicyUpdate") return addAgain(this.#policies, shortPolicyId(message.id));
    if (message.msg === "ActiveProfileUpdate") return addAgain(this.#profiles, message.id);
    if (message.msg === "WorkloadEndpointUpdate") {
      const before = this.#workloads.get(workloadKey(message.id));
      const applied = [message.endpoint.tiers, message.endpoint.profile_ids];
      this.#workloads.set(workloadKey(message.id), applied);
      return before !== undefined && !isDeepStrictEqual(before, applied);
    }
    if (message.msg === "ActivePolicyRemove") this.#policies.delete(shortPolicyId(message.id));
    if (message.msg === "ActiveProfileRemove") this.#profiles.delete(message.id);
    if (message.msg === "WorkloadEndpointRemove") this.#workloads.delete(workloadKey(message.id));
    return message.msg === "HostEndpointUpdate";
  }
}

/** Adds an ID, and returns true if the set already had it. */
function addAgain(ids: Set<string>, id: string): boolean {
  const wasKnown = ids.has(id);
  ids.add(id);
  return wasKnown;
}
