import { isDeepStrictEqual } from "node:util";
import { pushAll } from "@bulrush/base";
import type { DataplaneHostEndpoint } from "@bulrush/proto";
import type { EndpointStatus, FromDataplane } from "../../api/status.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import type { LocalWorkload } from "../../core/workload-endpoints.ts";
import type { HostEndpointsManager } from "../policy/managers/host-endpoints-manager.ts";
import type { RoutesManager } from "../routes/routes-manager.ts";
import type { InterfaceSysctls } from "../sysctls/interface-sysctls.ts";
import { findBypass } from "./bypassed-interface.ts";
import { StatusFiles } from "./status-files.ts";

interface EndpointStatusInputs extends Pick<Host, "config" | "endpoints" | "interfaces"> {
  readonly hostEndpoints: HostEndpointsManager;
  readonly routes: Pick<RoutesManager, "hasAttemptedRoutes">;
  readonly sysctls: InterfaceSysctls;
}

/**
 * Reports changes of endpoint status to the agent and in status files. Must run after policy, routes and sysctls.
 *
 * Invariant: a workload endpoint that is in neither `#dirty` nor the claims of `#dirtyInterfaces` has been reported.
 */
export class EndpointStatuses implements Reconciler {
  readonly #inputs: EndpointStatusInputs;
  readonly #workloads = new Map<string, Extract<FromDataplane, { msg: "WorkloadEndpointStatusUpdate" }>>();
  /** The keys of the endpoints that do not own their interface. */
  readonly #losers = new Set<string>();
  /** The keys of the endpoints to check in the next apply. */
  readonly #dirty = new Set<string>();
  readonly #dirtyInterfaces = new Set<string>();
  readonly #files: StatusFiles | undefined;
  readonly #hosts = new Map<string, FromDataplane>();

  constructor(inputs: EndpointStatusInputs) {
    this.#inputs = inputs;
    const prefix = inputs.config.EndpointStatusPathPrefix;
    this.#files = prefix === "" ? undefined : new StatusFiles(prefix);
    inputs.endpoints.onChange.add((key) => this.#dirty.add(key));
    for (const changes of [inputs.endpoints.onInterfaceChange, inputs.interfaces.onChange])
      changes.add((name) => this.#dirtyInterfaces.add(name));
  }

  apply(context: ApplyContext): void {
    const { endpoints, sysctls } = this.#inputs;
    for (const name of [...this.#dirtyInterfaces, ...sysctls.pending])
      for (const key of endpoints.claimantsOf(name)) this.#dirty.add(key);
    this.#dirtyInterfaces.clear();
    for (const key of this.#dirty) {
      const workload = endpoints.get(key);
      if (workload === undefined) this.#reportRemoval(key, context);
      else this.#reportWorkload(key, workload, context);
    }
    pushAll(context.messages, this.#hostChanges());
    this.#files?.apply(context);
  }

  #reportRemoval(key: string, { messages }: ApplyContext): void {
    const id = this.#workloads.get(key)?.id;
    for (const keys of [this.#workloads, this.#losers, this.#dirty]) keys.delete(key);
    if (id === undefined) return;
    this.#files?.set(id, undefined);
    messages.push({ msg: "WorkloadEndpointStatusRemove", id });
  }

  #reportWorkload(key: string, workload: LocalWorkload, context: ApplyContext): void {
    const { endpoints, interfaces, routes, sysctls } = this.#inputs;
    const { name, state } = workload.endpoint;
    const owns = endpoints.ownerOf(name) === workload;
    if (owns || workload.isDetached) this.#losers.delete(key);
    else this.#logConflict(key, workload, context);

    const isActive = owns && state === "active" && interfaces.get(name)?.up === true;
    const isUp = isActive && sysctls.isConfigured(name);
    const isProgrammed = isUp && routes.hasAttemptedRoutes(name);
    this.#files?.set(workload.id, isProgrammed ? workload.endpoint : undefined);
    // No event announces the end of a wait for sysctls or routes.
    if (isProgrammed || !isActive) this.#dirty.delete(key);

    const status: EndpointStatus = isUp ? "up" : "down";
    const discovered = workload.attachment === undefined ? {} : { discoveredInterface: name };
    const previous = this.#workloads.get(key);
    if (previous?.status === status && previous.discoveredInterface === discovered.discoveredInterface) return;
    const message = { msg: "WorkloadEndpointStatusUpdate", id: workload.id, status, ...discovered } as const;
    this.#workloads.set(key, message);
    context.messages.push(message);
  }

  #logConflict(key: string, { endpoint, id }: LocalWorkload, { log }: ApplyContext): void {
    if (this.#losers.has(key)) return;
    this.#losers.add(key);
    log("warn", "Endpoint has no network because its interface name is invalid or another endpoint has it", {
      workload: id.workload,
      interface: endpoint.name,
    });
  }

  #hostChanges(): FromDataplane[] {
    const { hostEndpoints } = this.#inputs;
    const messages: FromDataplane[] = [];
    for (const [id, endpoint] of hostEndpoints.endpoints) {
      const message = { msg: "HostEndpointStatusUpdate", id, ...this.#hostStatus(id, endpoint) } as const;
      if (isDeepStrictEqual(this.#hosts.get(id), message)) continue;
      this.#hosts.set(id, message);
      messages.push(message);
    }
    for (const id of this.#hosts.keys())
      if (!hostEndpoints.endpoints.has(id)) {
        this.#hosts.delete(id);
        messages.push({ msg: "HostEndpointStatusRemove", id });
      }
    return messages;
  }

  /**
   * Returns a host endpoint's status: "up" for the wildcard endpoint or if a matched interface is up, "down" if all
   * matched interfaces are down, and "error" if the IP hooks see no interface that it matches.
   */
  #hostStatus(id: string, endpoint: DataplaneHostEndpoint): { status: EndpointStatus; discoveredInterface?: string } {
    const { hostEndpoints, interfaces } = this.#inputs;
    const { byInterface, wildcard } = hostEndpoints.match;
    if (wildcard === id) return { status: "up" };
    const matched = [...byInterface].flatMap(([name, owner]) => (owner === id ? (interfaces.get(name) ?? []) : []));
    const links = matched.filter((link) => findBypass(endpoint, link, interfaces) === undefined);
    if (links.length === 0) return { status: "error" };
    const status = links.some(({ up }) => up) ? "up" : "down";
    const byAltName = links.find(({ altNames }) => altNames?.includes(endpoint.name));
    return { status, ...(byAltName && { discoveredInterface: byAltName.name }) };
  }
}
