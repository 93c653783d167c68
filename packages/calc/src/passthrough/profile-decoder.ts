import {
  type LabelMap,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
} from "@bulrush/model";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";

/**
 * Forwards the namespace or service account that a profile represents, and ignores other profiles.
 *
 * @param applied The labels that the profile applies, or undefined if it was deleted.
 */
export function decodeProfile(sequencer: EventSequencer, profile: string, applied: LabelMap | undefined): void {
  if (profile.startsWith(NAMESPACE_PROFILE_PREFIX)) {
    const id = profile.slice(NAMESPACE_PROFILE_PREFIX.length);
    if (id === "") return;
    const labels = applied && withoutPrefix(applied, NAMESPACE_LABEL_PREFIX);
    if (labels === undefined) sequencer.namespaces.remove(id, { msg: "NamespaceRemove", id });
    else sequencer.namespaces.update(id, { msg: "NamespaceUpdate", id, labels });
  } else if (profile.startsWith(SERVICE_ACCOUNT_PROFILE_PREFIX)) {
    // A service account's name may contain dots, but a namespace's may not.
    const [, namespace = "", ...rest] = profile.split(".");
    const id = { namespace, name: rest.join(".") };
    if (namespace === "" || id.name === "") return;
    const labels = applied && withoutPrefix(applied, SERVICE_ACCOUNT_LABEL_PREFIX);
    if (labels === undefined) sequencer.serviceAccounts.remove(profile, { msg: "ServiceAccountRemove", id });
    else sequencer.serviceAccounts.update(profile, { msg: "ServiceAccountUpdate", id, labels });
  }
}

function withoutPrefix(labels: LabelMap, prefix: string): Record<string, string> {
  return Object.fromEntries(
    [...labels].map(([name, value]) => [name.startsWith(prefix) ? name.slice(prefix.length) : name, value]),
  );
}
