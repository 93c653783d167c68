import type { LabeledItem } from "@bulrush/calc";
import { cidrOf, formatCidr } from "@bulrush/ip";
import { hasPorts, NAMESPACE_LABEL } from "@bulrush/model";
import type { Direction } from "./evaluate-policies.ts";
import { type Packet, protocolText } from "./packet.ts";
import { itemName, NAMESPACE_NAME_LABEL, scopeOf } from "./selector-text.ts";

/** Labels that conventionally identify an application. */
const IDENTITY = /^(?:app|k8s-app|component|app\.kubernetes\.io\/(?:name|instance|component))$/;
/** Labels that differ between the replicas or versions of an application. */
const VOLATILE = /(?:hash|uid|pod-name|-index|generation|version|chart|job-name)$/;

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
  const comments: string[] = [];
  const address = direction === "ingress" ? packet.source : packet.destination;
  let peer: string;
  if (pod !== undefined && address !== undefined) {
    const own = [...pod.labels].filter(([name]) => scopeOf(name) === "own");
    const choices = [own.filter(([name]) => IDENTITY.test(name)), own.filter(([name]) => !VOLATILE.test(name)), own];
    const labels = choices.find(({ length }) => length > 0) ?? [];
    if (labels.length === 0)
      comments.push(`${itemName(pod, address)} has no labels, so this selects its whole namespace`);
    const namespace = selectorYaml([[NAMESPACE_NAME_LABEL, pod.labels.get(NAMESPACE_LABEL) ?? ""]]);
    peer = `namespaceSelector: ${namespace}, podSelector: ${selectorYaml(labels)}`;
  } else {
    if (address === undefined) comments.push("a NetworkPolicy cannot name the peer; narrow the CIDR to its addresses");
    if (isUnknown) comments.push("if the peer is a pod, use --live for a rule that selects it by label");
    const cidr = address === undefined ? (packet.ipVersion === 4 ? "0.0.0.0/0" : "::/0") : formatCidr(cidrOf(address));
    peer = `ipBlock: {cidr: ${scalar(cidr)}}`;
  }
  const protocol = protocolText(packet.protocol).toUpperCase();
  const ports = `, ports: [{protocol: ${protocol}${packet.port ? `, port: ${packet.port}` : ""}}]`;
  if (!hasPorts(packet.protocol)) comments.push(`a NetworkPolicy cannot name protocol ${protocol}, so this allows all`);
  const rule = `{${direction === "ingress" ? "from" : "to"}: [{${peer}}]${hasPorts(packet.protocol) ? ports : ""}}`;
  return comments.length === 0 ? rule : `${rule}  # ${comments.join("; ")}`;
}

function selectorYaml(labels: readonly (readonly [string, string])[]): string {
  const pairs = labels.map(([name, value]) => `${scalar(name)}: ${scalar(value)}`);
  return pairs.length === 0 ? "{}" : `{matchLabels: {${pairs.join(", ")}}}`;
}

/** Quotes text unless kubectl's YAML 1.1 parser reads it as a string. */
function scalar(text: string): string {
  return /^(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z][\w./-]*$/i.test(text) ? text : JSON.stringify(text);
}
