import {
  type EndpointSliceResource,
  type ProfileRules,
  serviceOfSlice,
  ServiceReferences,
  type ServiceResource,
  servicesNamedBy,
  type Update,
} from "@bulrush/model";

/**
 * Passes on a Service's EndpointSlices only while a rule of a policy or profile names the Service, or while the
 * Service has port 53: an agent's `DNSTrustedServers`, which Typha does not know, may name it. Other updates pass unchanged.
 *
 * ```
 *  first rule that names a Service:  slices, policy
 *  last such rule is removed:        policy, deletions of the slices
 * ```
 *
 * Invariant: after every single output update, the output has all slices of each Service that its rules name.
 * During the initial sync, policies may be listed before slices. That is safe, because clients that already enforce
 * policy are not served until the first in-sync (`shouldWait`).
 */
export class SliceFilter {
  readonly #canSend: (update: Update) => boolean;
  readonly #references = new ServiceReferences();
  /** The latest update of every slice, by key path. */
  readonly #slices = new Map<string, Update>();
  readonly #slicesByService = new Map<string, Set<Update>>();

  /** @param canSend Returns false if the next stage would drop the update and keep the key's previous value. */
  constructor(canSend: (update: Update) => boolean) {
    this.#canSend = canSend;
  }

  /** Returns the updates to stream in place of `updates`, in order. */
  filter(updates: readonly Update[]): Update[] {
    const out: Update[] = [];
    for (const update of updates) {
      const { key } = update;
      if (key.type === "Policy" || key.type === "ProfileRules")
        this.#onReferrer(update, servicesNamedBy(update.value as ProfileRules | undefined), out);
      else if (key.type === "Resource" && key.kind === "KubernetesService")
        this.#onReferrer(update, servesDns(update) ? [`${key.namespace}/${key.name}`] : [], out);
      else if (key.type === "Resource" && key.kind === "KubernetesEndpointSlice") this.#onSlice(update, out);
      else out.push(update);
    }
    return out;
  }

  /** Returns the slice with this key path, if it exists and is not streamed. */
  omittedSlice(path: string): Update | undefined {
    const slice = this.#slices.get(path);
    return this.#isStreamed(slice) ? undefined : slice;
  }

  /** Returns all slices, streamed or not. */
  slices(): Update[] {
    return [...this.#slices.values()];
  }

  /** Passes on an update whose value needs the slices of `services`. */
  #onReferrer(update: Update, services: readonly string[], out: Update[]): void {
    const { path, revision } = update;
    // If the update is dropped, the previous value stays in effect and still needs its slices.
    const keepsOldValue = this.#references.of(path).length > 0 && !this.#canSend(update);
    const { added, removed } = this.#references.set(path, keepsOldValue ? this.#references.of(path) : services);
    for (const service of added) for (const slice of this.#slicesByService.get(service) ?? []) out.push(slice);
    out.push(update);
    for (const service of removed)
      for (const slice of this.#slicesByService.get(service) ?? []) out.push(deletionOf(slice, revision));
  }

  #onSlice(update: Update, out: Update[]): void {
    const old = this.#slices.get(update.path);
    if (this.#isStreamed(update)) out.push(update);
    else if (this.#isStreamed(old)) out.push(deletionOf(update, update.revision));

    const oldService = serviceOf(old);
    if (old !== undefined && oldService !== undefined) {
      const siblings = this.#slicesByService.get(oldService);
      if (siblings?.delete(old) && siblings.size === 0) this.#slicesByService.delete(oldService);
    }
    const service = serviceOf(update);
    if (service !== undefined)
      this.#slicesByService.set(service, (this.#slicesByService.get(service) ?? new Set()).add(update));
    if (update.value === undefined) this.#slices.delete(update.path);
    else this.#slices.set(update.path, update);
  }

  #isStreamed(slice: Update | undefined): boolean {
    const service = serviceOf(slice);
    return service !== undefined && this.#references.has(service);
  }
}

function servesDns({ value }: Update): boolean {
  return (value as ServiceResource | undefined)?.spec?.ports?.some(({ port }) => port === 53) ?? false;
}

function serviceOf(slice: Update | undefined): string | undefined {
  return slice?.value === undefined ? undefined : serviceOfSlice(slice.value as EndpointSliceResource);
}

function deletionOf({ key, path }: Update, revision: string): Update {
  return { key, path, value: undefined, revision, type: "deleted" };
}
