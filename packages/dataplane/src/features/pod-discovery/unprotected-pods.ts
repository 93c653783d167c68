import { hasUnconfirmedAddresses } from "@bulrush/model";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import { allAddressesOf, type LocalWorkload } from "../../core/workload-endpoints.ts";
import type { Protection, ProtectionProblem } from "../../api/protection.ts";
import type { Binding } from "./bindings.ts";

interface AssessedPod {
  readonly workload: LocalWorkload;
  readonly addresses: readonly string[];
  readonly binding: Binding;
}

interface NodeFacts {
  readonly config: DataplaneConfig;
  readonly interfaces: Interfaces;
  /** Returns the reason why policy cannot be enforced on a bridge, if there is one. */
  readonly bridgeError: (bridge: string) => string | undefined;
  /** Returns whether an interface is a port of a bridge or another switch. */
  readonly isPort: (name: string) => boolean;
}

/** Counts the running pods and describes each one on which policy is not enforced. Has no side effects. */
export function assessPods(pods: Iterable<AssessedPod>, node: NodeFacts): Protection {
  const running = [...pods].filter((pod) => isRunning(pod, node));
  const problems = running.flatMap((pod): ProtectionProblem[] => {
    const diagnosis = diagnose(pod, node);
    if (diagnosis === undefined) return [];
    const subject = pod.workload.id.workload;
    const message = `Pod ${subject} (${pod.addresses.join(", ")}) has no policy enforcement: ${diagnosis.cause}`;
    return [{ kind: "UnprotectedPod", subject, message, remedy: diagnosis.remedy }];
  });
  return { workloads: running.length, problems };
}

/**
 * A Kubernetes pod that has an address but never had an interface counts as running: that is how a macvlan pod looks
 * from the host. Other workloads, such as stopped virtual machines, are commonly declared without an interface.
 */
function isRunning({ addresses, binding, workload }: AssessedPod, { interfaces }: NodeFacts): boolean {
  if (interfaces.get(workload.endpoint.name) !== undefined) return true;
  // A pod with no interface, whose addresses come only from an annotation, does not count as running. Otherwise a
  // tenant could make any agent unready by annotating a pod that never starts.
  if (binding.state !== "bound" && hasUnconfirmedAddresses(workload.endpoint)) return false;
  if (binding.state === "missing") return workload.id.orchestrator === "k8s" && addresses.length > 0;
  return binding.state !== "detached";
}

function diagnose(
  { binding, workload }: AssessedPod,
  { bridgeError, config, isPort }: NodeFacts,
): { readonly cause: string; readonly remedy: string } | undefined {
  const port = workload.otherVeths?.names.find(isPort);
  if (port !== undefined)
    return { cause: `its second veth ${port} is a switch port`, remedy: "Attach that veth by a route, as ptp does" };
  const discovered = (): readonly string[] =>
    binding.state === "bound" ? allAddressesOf(workload) : (workload.otherVeths?.addresses ?? []);
  if (!config.ipv6Support && discovered().some((address) => address.includes(":")))
    return { cause: "it has an IPv6 address and IPv6 support is off", remedy: "Set FELIX_IPV6SUPPORT=true" };
  switch (binding.state) {
    case "named":
    case "delayed":
      return undefined;
    case "missing":
    case "detached":
      return {
        cause: "no supported interface on this node leads to its address",
        remedy:
          "Attach the pod with a veth-based CNI plugin (Calico, AWS VPC, ptp or bridge), not macvlan, ipvlan or SR-IOV, " +
          `and check that InterfacePrefix (${config.InterfacePrefix.join(",")}) does not match the veths of ptp`,
      };
    case "conflict":
      return {
        cause: "another pod or interface on this node claims its IP or MAC address",
        remedy:
          "Find the pods with this address (kubectl get pods -A -o wide) and delete the one that should not have it",
      };
    case "bound": {
      const { attachment } = binding.veth;
      if (attachment.kind !== "bridged") return undefined;
      const error = bridgeError(attachment.bridge);
      if (error === undefined) return undefined;
      return {
        cause: `cannot filter bridge ${attachment.bridge}: ${error}`,
        remedy: "Run 'modprobe br_netfilter' on the node",
      };
    }
  }
}
