import { printable } from "@bulrush/base";
import type { LabeledItem } from "@bulrush/calc";
import { type Cidr, cidrOf, formatCidr, parseCidr } from "@bulrush/ip";
import { type Direction, hasPorts, NAMESPACE_LABEL } from "@bulrush/model";
import { identifyingLabels, lastingLabels, networkOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { type Packet, protocolText } from "./packet.ts";
import { itemName, NAMESPACE_NAME_LABEL, scopeOf } from "./selector-text.ts";

type Label = readonly [name: string, value: string];

/**
 * Returns a NetworkPolicy rule that allows a packet, as one line of YAML. A trailing comment says why the rule has to
 * allow more than the peer's application and the packet's port.
 *
 * @param pod The peer, if it is a pod.
 * @param isUnknown Whether the peer may be a pod whose labels are not known.
 */
export function missingRule(
  packet: Packet,
  direction: Direction,
  pod: LabeledItem | undefined,
  isUnknown: boolean,
): string {
  const address = direction === "ingress" ? packet.source : packet.destination;
  const traffic = { direction, protocol: protocolText(packet.protocol), port: packet.port };
  if (pod !== undefined && address !== undefined) {
    const own = [...pod.labels].filter(([name]) => scopeOf(name) === "own");
    return ruleYaml(traffic, podPeer(itemName(pod, address), pod.labels.get(NAMESPACE_LABEL) ?? "", own));
  }
  if (address !== undefined) {
    const comment = isUnknown ? "if the peer is a pod, use --live for a rule that selects it by label" : "";
    return ruleYaml(traffic, addressPeer(cidrOf(address), comment));
  }
  return ruleYaml(traffic, {
    yaml: `ipBlock: {cidr: ${scalar(packet.ipVersion === 4 ? "0.0.0.0/0" : "::/0")}}`,
    comment: "a NetworkPolicy cannot name the peer; narrow the CIDR to its addresses",
  });
}

/**
 * Like {@link missingRule}, for the end at which a flow was recorded. The rule belongs under `spec.ingress` or
 * `spec.egress`, as in `flow.direction`. Returns undefined if that end is not a pod, or the peer has no valid address.
 */
export function allowingRule(flow: RecordedFlow): string | undefined {
  const [own, peer] = flow.direction === "ingress" ? [flow.destination, flow.source] : [flow.source, flow.destination];
  if (own.kind !== "workload") return undefined;
  if (peer.namespace !== undefined && peer.kind !== "unknown") {
    const pods = podPeer(peerName(peer), peer.namespace, lastingLabels(peer));
    const comment = "you may not read the peer's labels, so this selects its whole namespace";
    return ruleYaml(flow, peer.kind === "hidden" ? { ...pods, comment } : pods);
  }
  let comment = "";
  if (peer.kind === "node") comment = "this is one address of one node; add the other nodes that the peer can run on";
  else if (peer.kind === "unknown") comment = "the address may have been a pod's; if so, select the pod by label";
  else if (flow.domain !== undefined) comment = "the domain name may have other addresses";
  const address = parseCidr(networkOf(peer));
  return address && ruleYaml(flow, addressPeer(address, comment));
}

interface RulePeer {
  readonly yaml: string;
  readonly comment: string;
}

function podPeer(name: string, namespace: string, own: readonly Label[]): RulePeer {
  const labels = identifyingLabels(own)[0] ?? own;
  return {
    yaml: `namespaceSelector: ${selectorYaml([[NAMESPACE_NAME_LABEL, namespace]])}, podSelector: ${selectorYaml(labels)}`,
    comment: labels.length === 0 ? `${printable(name)} has no labels, so this selects its whole namespace` : "",
  };
}

function addressPeer(cidr: Cidr, comment: string): RulePeer {
  return { yaml: `ipBlock: {cidr: ${scalar(formatCidr(cidr))}}`, comment };
}

function ruleYaml(
  { direction, protocol, port }: { direction: Direction; protocol: string; port?: number | undefined },
  peer: RulePeer,
): string {
  const name = printable(protocol.toUpperCase());
  const ports = hasPorts(protocol) ? `, ports: [{protocol: ${name}${port ? `, port: ${port}` : ""}}]` : "";
  const rule = `{${direction === "ingress" ? "from" : "to"}: [{${peer.yaml}}]${ports}}`;
  const widening = ports === "" ? `a NetworkPolicy cannot name protocol ${name}, so this allows all` : "";
  const comments = [peer.comment, widening].filter((comment) => comment !== "");
  return comments.length === 0 ? rule : `${rule}  # ${comments.join("; ")}`;
}

function selectorYaml(labels: readonly Label[]): string {
  const pairs = labels.map(([name, value]) => `${scalar(name)}: ${scalar(value)}`);
  return pairs.length === 0 ? "{}" : `{matchLabels: {${pairs.join(", ")}}}`;
}

/** Quotes text unless kubectl's YAML 1.1 parser reads it as a string. */
function scalar(text: string): string {
  return /^(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z][\w./-]*$/i.test(text) ? text : JSON.stringify(text);
}
