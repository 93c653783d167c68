import type { LabelMap } from "@bulrush/model";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";

const NAMESPACE = { profile: "kns.", label: "pcns." };
const SERVICE_ACCOUNT = { profile: "ksa.", label: "pcsa." };

/**
 * Converts `kns.*` and `ksa.*` profiles to namespace and service account messages. Ignores other profiles and malformed
 * names.
 */
export class ProfileDecoder {
  readonly #sequencer: EventSequencer;

  constructor(sequencer: EventSequencer) {
    this.#sequencer = sequencer;
  }

  /** Handles a new or changed profile. `labels` is `undefined` if the profile was deleted. */
  setProfile(name: string, labels: LabelMap | undefined): void {
    if (name.startsWith(NAMESPACE.profile)) this.#setNamespace(name, labels);
    else if (name.startsWith(SERVICE_ACCOUNT.profile)) this.#setServiceAccount(name, labels);
  }

  #setNamespace(profile: string, profileLabels: LabelMap | undefined): void {
    const id = profile.slice(NAMESPACE.profile.length);
    if (id === "") return;
    if (profileLabels === undefined) this.#sequencer.namespaces.remove(id, { msg: "NamespaceRemove", id });
    else {
      const labels = withoutPrefix(profileLabels, NAMESPACE.label);
      this.#sequencer.namespaces.update(id, { msg: "NamespaceUpdate", id, labels });
    }
  }

  #setServiceAccount(profile: string, profileLabels: LabelMap | undefined): void {
    const [namespace = "", ...rest] = profile.slice(SERVICE_ACCOUNT.profile.length).split(".");
    // Service account names may contain dots; namespace names may not.
    const name = rest.join(".");
    if (namespace === "" || name === "") return;
    const id = { namespace, name };
    const table = this.#sequencer.serviceAccounts;
    if (profileLabels === undefined) table.remove(`${namespace}/${name}`, { msg: "ServiceAccountRemove", id });
    else {
      const labels = withoutPrefix(profileLabels, SERVICE_ACCOUNT.label);
      table.update(`${namespace}/${name}`, { msg: "ServiceAccountUpdate", id, labels });
    }
  }
}

function withoutPrefix(labels: LabelMap, prefix: string): LabelMap {
  const out = new Map<string, string>();
  for (const [name, value] of labels) out.set(name.startsWith(prefix) ? name.slice(prefix.length) : name, value);
  return out;
}
