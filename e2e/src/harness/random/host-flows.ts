/** Random flows between pods, nodes, Services and an outside host, and the cases that they must cover. */
import type { Choices } from "@bulrush/testkit";
import type { FlowText, FlowVerdict } from "@bulrush/verdict";
import { ECHO_REQUEST } from "../lab/icmp-packet.ts";
import type { FlowEvaluator } from "../lab/verdicts.ts";
import { BACKEND_PODS, LAB_SERVICES, type Machine, NODES, OUTSIDE, SERVICE_PORTS, VXLAN_PORT } from "./random-hosts.ts";

/** A flow as a user would write it, and as it is sent. */
export interface HostFlow {
  readonly text: FlowText;
  readonly from: Machine;
  readonly address: string;
  readonly protocol: "TCP" | "UDP" | "ICMP";
  readonly port: number;
  /** The kinds of path that the generator chose, for coverage. */
  readonly kinds: readonly string[];
}

const isPod = ({ name }: Machine): boolean => name.includes("/");
const kindOf = (machine: Machine): string => (isPod(machine) ? "pod" : machine.node ? "node" : "outside");

/** Returns a random flow, or undefined if its ends do not fit. `pods` are the sources besides the backend pods. */
export function pickHostFlow(
  choices: Choices,
  pods: readonly Machine[],
  { oneWay: isUdpOnly, withUntracked }: { readonly oneWay: boolean; readonly withUntracked: boolean },
): HostFlow | undefined {
  const i = choices.below(2);
  const from = choices.pick(choices.pick([pods, BACKEND_PODS, NODES, NODES, [OUTSIDE]]));
  const source = from.addresses.find((address) => address.includes(":") === (i === 1));
  if (source === undefined) return undefined;
  const spell = (machine: Machine, address = machine.addresses[i] ?? ""): string =>
    machine === OUTSIDE || choices.chance(0.5) ? address : isPod(machine) ? machine.name : `node:${machine.name}`;
  const servicePort = choices.pick(SERVICE_PORTS.filter(({ protocol }) => !isUdpOnly || protocol === "UDP"));
  const { protocol } = servicePort;
  const flow = (to: string, address: string | undefined, port: number, ...kinds: string[]): HostFlow => {
    const text = { from: spell(from, source), to, protocol, port, ipVersion: i === 0 ? 4 : 6 };
    return { text, from, address: address ?? "", protocol, port, kinds };
  };
  if (choices.chance(0.45)) {
    const to = choices.pick(choices.pick([BACKEND_PODS, NODES, NODES, [OUTSIDE]]));
    if (from === OUTSIDE && to === OUTSIDE) return undefined;
    const kind = `${kindOf(from)} to ${from.node === to.node && !(isPod(from) && isPod(to)) ? "own " : ""}${kindOf(to)}`;
    const isTunnel = servicePort.targetPort === VXLAN_PORT && isPod(from) && kindOf(to) === "node";
    const direct = flow(spell(to), to.addresses[i], servicePort.targetPort, kind, ...(isTunnel ? ["tunnel port"] : []));
    if (isUdpOnly || !choices.chance(0.1)) return direct;
    const text = { ...direct.text, protocol: "icmp", port: undefined, icmpType: ECHO_REQUEST[i === 0 ? 4 : 6] };
    return { ...direct, text, protocol: "ICMP", kinds: [kind] };
  }
  const service = choices.pick(LAB_SERVICES);
  const { name, backend } = service;
  const frontend = choices.pick(["cluster IP", "node port", "node port", "external IP", "load balancer IP"]);
  if (frontend === "cluster IP") {
    const names = [`service:red/${name}`, `${name}.red.svc.cluster.local`, `${name}.red`, service.clusterIPs[i] ?? ""];
    const kinds = [frontend, ...(from === backend && isPod(from) ? ["hairpin"] : [])];
    return from === OUTSIDE ? undefined : flow(choices.pick(names), service.clusterIPs[i], servicePort.port, ...kinds);
  }
  if (frontend !== "node port") {
    // The lab would route an untranslated packet of the first node back to that node.
    if (withUntracked && from === NODES[0]) return undefined;
    const address = (frontend === "external IP" ? service.externalIPs : service.loadBalancerIPs)[i] ?? "";
    return flow(address, address, servicePort.port, frontend);
  }
  const node = choices.pick(NODES);
  // Without masquerading, the backend's reply would not return through the node that translated.
  if (service.isLocal && isPod(from) && from.node === backend.node && node.node !== from.node) return undefined;
  return flow(spell(node), node.addresses[i], service.firstNodePort + SERVICE_PORTS.indexOf(servicePort), frontend);
}

/** Returns the verdict of the path that the lab's routes give a flow, or undefined if kube-proxy has no such path. */
export function explainHostFlow(evaluator: FlowEvaluator, { from, kinds, text }: HostFlow): FlowVerdict | undefined {
  const isRoutedToFirstNode = from === OUTSIDE && kinds.some((kind) => kind.endsWith(" IP"));
  const paths = evaluator.explainText(text);
  if (typeof paths !== "string")
    return paths.find(({ flow }) => !isRoutedToFirstNode || flow.original?.node === NODES[0]?.name)?.verdict;
  if (paths.endsWith("its traffic policy is Local")) return undefined;
  throw new Error(`Cannot evaluate ${JSON.stringify(text)}: ${paths}`);
}

/** Returns the cases that a flow covers, given a verdict that real packets have confirmed. */
export function casesOf({ kinds }: HostFlow, result: FlowVerdict | undefined, withOverlay: boolean): string[] {
  if (result === undefined) return ["no local backend: deny"];
  const { verdict, egress, ingress, hosts = [], notes = [] } = result;
  const sides = [egress, ingress, ...hosts].filter((side) => side !== undefined);
  // A denial tests a rule only if nothing else denies the flow.
  const denying = sides.filter((side) => side.verdict === "deny");
  const deciding =
    verdict === "allow" ? sides.filter((side) => side.verdict === "allow") : denying.length === 1 ? denying : [];
  const reasons = deciding.flatMap((side) => [
    ...("stage" in side ? [`${side.stage} host policy`] : []),
    ...(side.why.match(/failsafe port|DefaultEndpointToHostAction|VXLAN packets|does not translate|outer packet/) ??
      []),
  ]);
  const overlay = withOverlay ? kinds.map((kind) => `${kind} with an overlay`) : [];
  const masquerade = notes.some((note) => note.includes("masquerades")) ? ["masquerade"] : [];
  return [...kinds, ...reasons, ...masquerade, ...overlay].map((name) => `${name}: ${verdict}`);
}

/** The cases that every run must cover. */
export const REQUIRED_CASES: readonly string[] = [
  ...[
    "pod to own node",
    "pod to node",
    "pod to outside",
    "node to pod",
    "node to node",
    "node to own node",
    "node to outside",
    "outside to pod",
    "outside to node",
    "cluster IP",
    "node port",
    "external IP",
    "load balancer IP",
    "masquerade",
    "tunnel port",
    ...["node to pod", "pod to pod", "node port"].map((kind) => `${kind} with an overlay`),
    ...["untracked", "pre-dnat", "normal", "forward"].map((stage) => `${stage} host policy`),
  ].flatMap((name) => [`${name}: allow`, `${name}: deny`]),
  ...["node to own pod", "hairpin", "failsafe port"].map((name) => `${name}: allow`),
  ...["DefaultEndpointToHostAction", "VXLAN packets", "does not translate", "outer packet", "no local backend"].map(
    (name) => `${name}: deny`,
  ),
];
