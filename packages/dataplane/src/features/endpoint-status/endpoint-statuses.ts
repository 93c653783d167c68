import { pushAll } from "@bulrush/base";
import type { EndpointStatus, FromDataplane } from "../../api/status.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { type LocalWorkload, workloadKey } from "../../core/workload-endpoints.ts";
import type { HostEndpointsManager } from "../policy/managers/host-endpoints-manager.ts";
import type { RoutesManager } from "../routes/routes-manager.ts";
import type { InterfaceSysctls } from "../sysctls/interface-sysctls.ts";
import { StatusFiles } from "./status-files.ts";

interface EndpointStatusInputs extends Pick<Host, "config" | "endpoints" | "interfaces"> {
  readonly hostEndpoints: HostEndpointsManager;
  readonly routes: Pick<RoutesManager, "hasAttemptedRoutes">;
  readonly sysctls: InterfaceSysctls;
}

/** Reports changes of endpoint status to the agent and in status files. Must run after policy, routes and sysctls. */
export class EndpointStatuses implements Reconciler {
  readonly #inputs: EndpointStatusInputs;
  readonly #workloads = new Map<string, Extract<FromDataplane, { msg: "WorkloadEndpointStatusUpdate" }>>();
  /** The keys of the endpoints that do not own their interface. */
  #losers = new Set<string>();
  readonly #files: StatusFiles | undefined;
  readonly #hosts = new Map<string, EndpointStatus>();

  constructor(inputs: EndpointStatusInputs) {
    this.#inputs = inputs;
    const prefix = inputs.config.EndpointStatusPathPrefix;
    this.#files = prefix === "" ? undefined : new StatusFiles(prefix);
  }

  apply(context: ApplyContext): void {
    const up: LocalWorkload[] = [];
    pushAll(context.messages, [...this.#workloadChanges(up), ...this.#hostChanges()]);
    this.#files?.apply(
      context,
      up.filter(({ endpoint }) => this.#inputs.routes.hasAttemptedRoutes(endpoint.name)),
    );
    this.#logInterfaceConflicts(context);
  }

  #logInterfaceConflicts({ log }: ApplyContext): void {
    const { endpoints } = this.#inputs;
    const losers = [...endpoints.all()].filter((workload) => endpoints.ownerOf(workload.endpoint.name) !== workload);
    for (const { endpoint, id } of losers)
      if (!this.#losers.has(workloadKey(id)))
        log("warn", "Endpoint has no network because its interface name is invalid or another endpoint has it", {
          workload: id.workload,
          interface: endpoint.name,
        });
    this.#losers = new Set(losers.map(({ id }) => workloadKey(id)));
  }

  /** Returns the changed statuses, and adds the workloads that are up to `upWorkloads`. */
  #workloadChanges(upWorkloads: LocalWorkload[]): FromDataplane[] {
    const { endpoints, interfaces, sysctls } = this.#inputs;
    const messages: FromDataplane[] = [];
    const seen = new Set<string>();
    for (const workload of endpoints.all()) {
      const key = workloadKey(workload.id);
      seen.add(key);
      const { name, state } = workload.endpoint;
      const owns = endpoints.ownerOf(name) === workload;
      const up = owns && state === "active" && interfaces.get(name)?.up === true && sysctls.isConfigured(name);
      if (up) upWorkloads.push(workload);
      const status: EndpointStatus = up ? "up" : "down";
      const discovered = workload.attachment === undefined ? {} : { discoveredInterface: name };
      const previous = this.#workloads.get(key);
      if (previous?.status === status && previous.discoveredInterface === discovered.discoveredInterface) continue;
      const message = { msg: "WorkloadEndpointStatusUpdate", id: workload.id, status, ...discovered } as const;
      this.#workloads.set(key, message);
      messages.push(message);
    }
    for (const [key, { id }] of this.#workloads)
      if (!seen.has(key)) {
        this.#workloads.delete(key);
        messages.push({ msg: "WorkloadEndpointStatusRemove", id });
      }
    return messages;
  }

  #hostChanges(): FromDataplane[] {
    const { hostEndpoints } = this.#inputs;
    const messages: FromDataplane[] = [];
    const seen = new Set(hostEndpoints.endpoints.keys());
    for (const id of seen) {
      const status = this.#hostStatus(id);
      if (this.#hosts.get(id) === status) continue;
      this.#hosts.set(id, status);
      messages.push({ msg: "HostEndpointStatusUpdate", id, status });
    }
    for (const id of this.#hosts.keys())
      if (!seen.has(id)) {
        this.#hosts.delete(id);
        messages.push({ msg: "HostEndpointStatusRemove", id });
      }
    return messages;
  }

  /**
   * Returns a host endpoint's status: "up" for the wildcard endpoint or if a matched interface is up, "down" if all
   * matched interfaces are down, and "error" if the endpoint matches no existing interface.
   */
  #hostStatus(id: string): EndpointStatus {
    const { hostEndpoints, interfaces } = this.#inputs;
    const { byInterface, wildcard } = hostEndpoints.match;
    if (wildcard === id) return "up";
    let status: EndpointStatus = "error";
    for (const [name, owner] of byInterface) {
      const link = owner === id ? interfaces.get(name) : undefined;
      if (link?.up === true) return "up";
      if (link !== undefined) status = "down";
    }
    return status;
  }
}
