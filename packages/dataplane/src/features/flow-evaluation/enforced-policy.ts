import { policyIdText } from "@bulrush/calc/id-text";
import { areWithin, type Family } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type {
  DataplaneHostEndpoint,
  DataplaneProfile,
  DataplaneRule,
  Encapsulation,
  GlobalBGPConfigUpdate,
  HostMetadataUpdate,
  IPAMPoolUpdate,
  PolicyID,
  ToDataplane,
} from "@bulrush/proto";
import type { Host } from "../../core/reconciler.ts";
import { addressesOf, linkLocalOf, type LocalWorkload } from "../../core/workload-endpoints.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { layered } from "../policy/render/layer.ts";
import { policyChain, profileChain } from "../policy/render/names.ts";
import { onlyAllows } from "../policy/managers/render-guard.ts";
import type { FlowInputs } from "./flow-evaluator.ts";

/** The rules of a policy or profile that fails closed. */
const DENY_ALL: readonly DataplaneRule[] = [{ action: "deny", ip_version: "ANY", rule_id: "" }];

/** Returns the rules that the dataplane enforces in place of the rules of a policy that it cannot program. */
export function fallbackRules(rules: readonly DataplaneRule[]): readonly DataplaneRule[] {
  return onlyAllows(rules) ? [] : DENY_ALL;
}

type PolicyHost = Pick<Host, "config" | "endpoints" | "interfaces"> & {
  readonly kernel: Pick<Host["kernel"], "routes">;
};

/**
 * The policy that a running dataplane enforces, as input for the evaluation of flows. It keeps references to the
 * messages, and reads the members of IP sets from the desired ruleset instead of copying them.
 */
export class EnforcedPolicy {
  readonly #host: PolicyHost;
  readonly #ruleset: RulesetManagers;
  readonly #isResolved: FlowInputs["isResolved"];
  readonly #policies = new Map<string, { readonly id: PolicyID; readonly policy: DataplaneProfile }>();
  readonly #profiles = new Map<string, DataplaneProfile>();
  readonly #cluster = {
    hostEndpoints: new Map<string, DataplaneHostEndpoint>(),
    hostMetadata: new Map<string, HostMetadataUpdate>(),
    ipamPools: new Map<string, IPAMPoolUpdate>(),
    encapsulation: undefined as Encapsulation | undefined,
    globalBgpConfig: undefined as GlobalBGPConfigUpdate | undefined,
  };

  constructor(host: PolicyHost, ruleset: RulesetManagers, isResolved: FlowInputs["isResolved"]) {
    this.#host = host;
    this.#ruleset = ruleset;
    this.#isResolved = isResolved;
  }

  onUpdate(message: ToDataplane): void {
    const { hostEndpoints, hostMetadata, ipamPools } = this.#cluster;
    if (message.msg === "ActivePolicyUpdate") this.#policies.set(policyIdText(message.id), message);
    else if (message.msg === "ActivePolicyRemove") this.#policies.delete(policyIdText(message.id));
    else if (message.msg === "ActiveProfileUpdate") this.#profiles.set(message.id, message.profile);
    else if (message.msg === "ActiveProfileRemove") this.#profiles.delete(message.id);
    else if (message.msg === "HostEndpointUpdate") hostEndpoints.set(message.id, message.endpoint);
    else if (message.msg === "HostEndpointRemove") hostEndpoints.delete(message.id);
    else if (message.msg === "HostMetadataUpdate") hostMetadata.set(message.hostname, message);
    else if (message.msg === "HostMetadataRemove") hostMetadata.delete(message.hostname);
    else if (message.msg === "IPAMPoolUpdate") ipamPools.set(message.id, message);
    else if (message.msg === "IPAMPoolRemove") ipamPools.delete(message.id);
    else if (message.msg === "Encapsulation") this.#cluster.encapsulation = message;
    else if (message.msg === "GlobalBGPConfigUpdate") this.#cluster.globalBgpConfig = message;
  }

  /** Returns the inputs of one pass. They are valid until the next message, other than a change of IP set members. */
  inputs(): FlowInputs {
    const { config, endpoints, interfaces, kernel } = this.#host;
    const { fixed, pods } = this.#ruleset;
    const byAddress = new Map<string, LocalWorkload>();
    for (const workload of endpoints.all())
      if (interfaces.get(workload.endpoint.name)?.up)
        for (const address of addressesOf(workload.endpoint)) byAddress.set(address, workload);
    for (const pod of endpoints.bridged()) byAddress.set(linkLocalOf(pod), pod);
    const routers = endpoints.bridged().filter(({ subnets = [] }) => subnets.length > 0);
    const bridgeOf = (workload: LocalWorkload | undefined): string | undefined =>
      workload?.attachment?.kind === "bridged" ? workload.attachment.bridge : undefined;
    return {
      config,
      interfaces,
      routes: kernel.routes,
      tunnelDevices: fixed.tunnelDevices,
      isResolved: this.#isResolved,
      ruleLists: [...this.#profiles.values(), ...this.#policies.values().map(({ policy }) => policy)],
      policyIds: () => this.#policies.values().map(({ id }) => id),
      stateOf: (family) => this.#stateOf(family),
      podInterface(address) {
        const workload = byAddress.get(address);
        return workload && interfaces.get(bridgeOf(workload) ?? workload.endpoint.name);
      },
      workloadAt(name, address) {
        const bridged = byAddress.get(address) ?? routers.find(({ subnets = [] }) => areWithin([address], subnets));
        if (bridgeOf(bridged) === name) return { workload: bridged, isPodBridge: true };
        const isWorkload = isWorkloadInterface(name, config.InterfacePrefix) || pods.isPodTraffic(name, address);
        return isWorkload ? { workload: endpoints.ownerOf(name) ?? "unknown" } : {};
      },
    };
  }

  #stateOf(family: Family): ReturnType<FlowInputs["stateOf"]> {
    const { ipSets, tables } = this.#ruleset;
    const table = tables.get(family);
    const hasFailures = [...(table?.failures ?? [])].length > 0;
    const programmed = (rules: DataplaneProfile | undefined, chainOf: (direction: Direction) => string) => {
      if (rules === undefined) return { inbound_rules: DENY_ALL, outbound_rules: DENY_ALL };
      if (!hasFailures) return rules;
      const hasFailed = (direction: Direction): boolean =>
        (["raw", "mangle", "filter"] as const).some((layer) => table?.hasFailed(layered(layer, chainOf(direction))));
      return {
        inbound_rules: hasFailed("ingress") ? fallbackRules(rules.inbound_rules) : rules.inbound_rules,
        outbound_rules: hasFailed("egress") ? fallbackRules(rules.outbound_rules) : rules.outbound_rules,
      };
    };
    return {
      ...this.#cluster,
      allowsUnknownPods: this.#host.endpoints.hasNoPolicy,
      policies: {
        get: (text) => {
          const found = this.#policies.get(text);
          return { policy: programmed(found?.policy, (direction) => (found ? policyChain(direction, found.id) : "")) };
        },
      },
      profiles: { get: (name) => programmed(this.#profiles.get(name), (direction) => profileChain(direction, name)) },
      ipSets: { get: (id) => ipSets.members(id) },
    };
  }
}
