import type { Host } from "../../core/reconciler.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import type { HostLinks } from "./host-links.ts";
import type { PodBindings } from "./pod-binder.ts";
import * as notice from "./pod-notices.ts";

interface NoticeInputs {
  readonly host: Pick<Host, "config" | "endpoints">;
  readonly bindings: PodBindings;
  readonly links: HostLinks;
  readonly network: PodNetwork;
  /** Indexes of the interfaces that have had an endpoint. */
  readonly owned: ReadonlySet<number>;
}

/** Returns a notice for each pod, interface or bridge that is blocked or poorly identified. Has no side effects. */
export function findNotices({ bindings, host, links, network, owned }: NoticeInputs): notice.DelayedNotice[] {
  const { CNIResultDir } = host.config;
  const isBlocked = !host.endpoints.allowsUnknownPods;
  const notices: notice.DelayedNotice[] = [];
  const explained = new Set<string>();
  for (const [key, { addresses, binding, workload }] of bindings.pods) {
    const { orchestrator, workload: name } = workload.id;
    const sandbox = bindings.sandboxOf.get(key);
    if (isBlocked && sandbox?.isPublished === false) notices.push(notice.unpublishedPod(sandbox));
    if (sandbox?.endpoint === "synthetic") notices.push(notice.unmirroredPod(sandbox));
    if (binding.state === "bound" && sandbox === undefined && orchestrator === "k8s")
      notices.push(notice.discoveredPod(name, CNIResultDir));
    if (binding.state !== "delayed") continue;
    notices.push(notice.reusedAddress(name, addresses, CNIResultDir, isBlocked));
    explained.add(binding.veth.name);
  }
  const guests = links.all.filter((link) => link.kind === "tun" || links.isBridgedVeth(link));
  const bridgesWithGuests = new Set(guests.flatMap((link) => links.bridgeOf(link) ?? []));
  for (const { index, name } of bridgesWithGuests)
    if (network.bridges.includes(name) && !bindings.used.has(index))
      notices.push(notice.overlappingBridge(name, isBlocked));
  const podLinks = new Set([...network.interfaces, ...network.podPorts]);
  for (const link of links.all) {
    const { index, kind, name } = link;
    const sandbox = bindings.sandboxes.get(name);
    if (sandbox?.endpoint === "none" && owned.has(index)) notices.push(notice.departedPod(sandbox, isBlocked));
    if (kind === "bridge" || owned.has(index) || explained.has(name)) continue;
    if (sandbox === undefined && podLinks.has(name))
      notices.push(notice.unknownInterface(name, CNIResultDir, isBlocked));
    if (sandbox?.endpoint === "none" && (podLinks.has(name) || links.isNamedWorkload(link)))
      notices.push(notice.unknownPod(sandbox, isBlocked));
  }
  return notices;
}
