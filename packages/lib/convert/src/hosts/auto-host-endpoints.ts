/**
 * Calico has a controller that stores host endpoints for every Node. Bulrush derives them instead, from the stream of
 * updates after address ownership, so that they need no writer and have only addresses that their Node owns.
 */
import { formatList, getOrInsert, setOrDelete } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import {
  AUTO_HOST_ENDPOINTS_ANNOTATION,
  CREATED_BY_LABEL,
  type FieldPath,
  formatKey,
  type HostEndpoint,
  type HostEndpointSettings,
  hostEndpointSettingsOf,
  type HostEndpointTemplate,
  type Key,
  type NodeResource,
  sameValue,
  type Update,
} from "@bulrush/model";
import type { Problem } from "../item/problem.ts";
import type { Converter } from "../v1/converter.ts";
import { endpointsOfNode, missesNode } from "./node-endpoints.ts";
import { SharedAddresses } from "./shared-addresses.ts";

/** The key whose updates bring the settings to {@link AutoHostEndpoints}, which does not pass them on. */
const SETTINGS_KEY = { type: "GlobalConfig", name: "automatic host endpoints" } as const satisfies Key;
const SETTINGS_PATH = formatKey(SETTINGS_KEY);

/** Converts a KubeControllersConfiguration for a stream that {@link AutoHostEndpoints} filters. */
export const convertControllersConfiguration: Converter = (resource) =>
  hostEndpointSettingsOf(resource) === undefined ? [] : [{ key: SETTINGS_KEY, value: "Enabled" }];

/**
 * Adds the automatic host endpoints to a stream of updates. While the ready flag exists, the output depends only on the
 * current key-value pairs. An update that changes no endpoint adds nothing.
 *
 * Invariant: between calls, `#derived` holds what `#wanted` returns for each node, and shares no path with `#stored`.
 */
export class AutoHostEndpoints {
  readonly #nodes = new Map<string, Update>();
  readonly #shared = new SharedAddresses();
  /** The HostEndpoints of the datastore, by node and path. */
  readonly #stored = new Map<string, Map<string, HostEndpoint>>();
  /** The endpoints that have been emitted, by node and path. */
  readonly #derived = new Map<string, ReadonlyMap<string, Update>>();
  #settings: HostEndpointSettings | undefined;
  /** Whether the ClusterInformation says to honor `autoCreate`. */
  #isRecordedAsHonored = false;
  #changes = 0;

  constructor(settings?: HostEndpointSettings) {
    this.#settings = settings;
  }

  /** The settings, if `autoCreate` is enabled, even if it is not honored. */
  get settings(): HostEndpointSettings | undefined {
    return this.#settings;
  }

  /** Increases whenever the result of `problems` may have changed. */
  get changes(): number {
    return this.#changes;
  }

  /** Returns the updates to pass on. An endpoint is removed only after the one that replaces it has been added. */
  filter(updates: readonly Update[]): Update[] {
    const out: Update[] = [];
    for (const update of updates) {
      const nodes = this.#record(update);
      if (nodes === undefined) out.push(update);
      else this.#refresh(nodes, update, out);
    }
    return out;
  }

  /** Describes the settings that are ignored, and why nodes lack the endpoints or addresses that the settings ask for. */
  problems(): Problem[] {
    const message = 'Ignoring the value: must be "Enabled" or "Disabled"';
    const invalid = (this.#settings?.invalidSwitches ?? []).map((path) => problemAt(path, message));
    return [...invalid, ...this.#missingEndpoints(), ...this.#missingAddresses()];
  }

  /** Reports the secondary addresses that Nodes share. Address ownership does not, because both Nodes keep them. */
  #missingAddresses(): Problem[] {
    const live = [...this.#derived.keys()].filter((name) => !this.#nodes.get(name)?.isUnreachable);
    const ceded = live.flatMap((name) => Array.from(this.#shared.cededBy(name), (address) => `${address} of ${name}`));
    if (ceded.length === 0) return [];
    const message = `Rules match ${formatList(ceded.sort())} by the labels of an older Node that reports the same address. Correct the Nodes' addresses, for example with the kubelet's --node-ip`;
    return [settingProblem("autoCreate", message)];
  }

  #missingEndpoints(): Problem[] {
    if (this.#settings === undefined) return [];
    const nodes = [...this.#nodes].flatMap(([name, update]) => (this.#isLeftToCalico(name) ? [] : update));
    if (nodes.length === 0 || this.#settings.isHonored === false) return [];
    if (!this.#isHonored) {
      const optIn = `kubectl annotate kubecontrollersconfiguration default ${AUTO_HOST_ENDPOINTS_ANNOTATION}=Enabled`;
      const message = `Ignored until you opt in, because existing global policies could cut off the nodes. Read ${docsLink("how-to/protect-nodes.md")} and then run: ${optIn}`;
      return [settingProblem("autoCreate", message)];
    }
    return this.#settings.templates.flatMap((template) => templateProblems(template, nodes));
  }

  get #isHonored(): boolean {
    return this.#settings?.isHonored ?? this.#isRecordedAsHonored;
  }

  /** Stores an update. Returns the nodes whose endpoints it may change, or undefined if it concerns none. */
  #record(update: Update): Iterable<string> | undefined {
    const { key, path, value } = update;
    if (path === SETTINGS_PATH) {
      this.#settings = update.hostEndpointSettings;
      return this.#nodes.keys();
    }
    if (key.type === "ReadyFlag") {
      // Agents wait while the flag is missing, and must still have their endpoints when it returns.
      if (value === undefined) return undefined;
      this.#isRecordedAsHonored = update.isRecordedAsHonored === true;
      return this.#nodes.keys();
    }
    if (key.type === "Resource" && key.kind === "Node") {
      setOrDelete(this.#nodes, key.name, value === undefined ? undefined : update);
      return this.#shared.set(key.name, update);
    }
    if (key.type !== "HostEndpoint") return undefined;
    const stored = getOrInsert(this.#stored, key.hostname, () => new Map<string, HostEndpoint>());
    setOrDelete(stored, path, value as HostEndpoint | undefined);
    if (stored.size === 0) this.#stored.delete(key.hostname);
    return [key.hostname];
  }

  /** Appends `cause` between the endpoints that it adds or changes, and those that it removes. */
  #refresh(nodes: Iterable<string>, cause: Update, out: Update[]): void {
    const { revision } = cause;
    const removed: Update[] = [];
    let passedOn = cause.path === SETTINGS_PATH ? undefined : cause;
    for (const node of nodes) {
      const before = this.#derived.get(node);
      const after = this.#wanted(node, revision);
      setOrDelete(this.#derived, node, after.size > 0 ? after : undefined);
      for (const [path, update] of after) {
        const old = before?.get(path);
        // An automatic endpoint takes the path of a deleted HostEndpoint, so the deletion becomes an update.
        if (path === cause.path) passedOn = undefined;
        if (sameValue(old?.value, update.value)) continue;
        const isNewPath = old === undefined && path !== cause.path;
        out.push(isNewPath ? update : { ...update, type: "updated" });
      }
      for (const [path, { key }] of before ?? []) {
        if (after.has(path)) continue;
        // A new HostEndpoint takes the path of an automatic endpoint, so the creation becomes an update.
        if (path === cause.path) passedOn = { ...cause, type: "updated" };
        else removed.push({ key, path, value: undefined, revision, type: "deleted" });
      }
    }
    if (passedOn !== undefined) out.push(passedOn);
    for (const update of removed) out.push(update);
    if (this.#settings !== undefined || cause.path === SETTINGS_PATH) this.#changes++;
  }

  #wanted(name: string, revision: string): ReadonlyMap<string, Update> {
    const wanted = new Map<string, Update>();
    const node = this.#nodes.get(name);
    if (node === undefined || this.#settings === undefined) return wanted;
    if (!this.#isHonored || this.#isLeftToCalico(name)) return wanted;
    const stored = this.#stored.get(name);
    // An interface has one endpoint. If ours won, its default-allow profile would replace the administrator's policy.
    const taken = new Set(stored?.values().flatMap((endpoint) => (endpoint.name ? [endpoint.name] : [])));
    const ceded = this.#shared.cededBy(name);
    const endpoints = endpointsOfNode(node.value as NodeResource, node.interfaces ?? [], this.#settings, ceded);
    for (const { key, value } of endpoints) {
      const path = formatKey(key);
      if (stored?.has(path) || taken.has((value as HostEndpoint).name)) continue;
      wanted.set(path, { key, path, value, revision, type: "new", isAutomatic: true });
    }
    return wanted;
  }

  #isLeftToCalico(node: string): boolean {
    const endpoints = [...(this.#stored.get(node)?.values() ?? [])];
    return endpoints.some(({ labels }) => labels.get(CREATED_BY_LABEL.name) === CREATED_BY_LABEL.value);
  }
}

/** Names the nodes that a template selects and leaves without an endpoint. */
function templateProblems(template: HostEndpointTemplate, nodes: readonly Update[]): Problem[] {
  const missed = nodes
    .filter(({ value, interfaces }) => missesNode(template, value as NodeResource, interfaces ?? []))
    .map(({ value }) => (value as NodeResource).metadata.name);
  if (missed.length === 0) return [];
  const names = formatList(missed.sort());
  const cause = template.interfacePattern
    ? `interfacePattern matches nothing on ${names}, among the interfaces that only calico-node lists`
    : `interfaceCIDRs matches nothing on ${names}, among the Node's internal, BGP and tunnel addresses`;
  const remedy = "Create a HostEndpoint for the interface, and exclude those nodes with nodeSelector";
  return [settingProblem("templates", `Template "${template.generateName ?? ""}": ${cause}. ${remedy}`)];
}

function settingProblem(field: string, message: string): Problem {
  return problemAt(["spec", "controllers", "node", "hostEndpoint", field], message);
}

function problemAt(path: FieldPath, message: string): Problem {
  return { severity: "warning", kind: "KubeControllersConfiguration", name: "default", path, message };
}

/**
 * Applies {@link AutoHostEndpoints} to the complete contents of a datastore, after address ownership. Automatic
 * endpoints in `updates` are replaced. The new ones come last.
 */
export function withAutoHostEndpoints(
  updates: readonly Update[],
  settings: HostEndpointSettings | undefined,
): { updates: Update[]; problems: Problem[] } {
  const stored = updates.filter(({ isAutomatic }) => !isAutomatic);
  if (settings === undefined) return { updates: stored, problems: [] };
  const endpoints = new AutoHostEndpoints(settings);
  const latest = new Map(endpoints.filter(stored).map((update) => [update.path, update]));
  const derived = [...latest.values()].filter(({ isAutomatic }) => isAutomatic);
  return { updates: [...stored, ...derived], problems: endpoints.problems() };
}
