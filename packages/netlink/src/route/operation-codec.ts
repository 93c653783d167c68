import { unreachable } from "@bulrush/base";
import { NLM_F } from "../message/header.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { writeAddress } from "./address-codec.ts";
import { RTM } from "./constants.ts";
import { writeRedirect } from "../tc/filter-codec.ts";
import { writeQdisc, writeQdiscSelector } from "../tc/qdisc-codec.ts";
import { writeLinkChange, writeLinkSelector, writeNewLink, writeVethPeer } from "./link-codec.ts";
import { writeNeighbor } from "./neighbor-codec.ts";
import type { RouteOperation } from "./operation.ts";
import { writeRoute, writeRouteSelector } from "./route-codec.ts";
import { writeRule } from "./rule-codec.ts";
import { writeVxlanData } from "./vxlan-codec.ts";

const ADD = NLM_F.CREATE | NLM_F.EXCL;
const REPLACE = NLM_F.CREATE | NLM_F.REPLACE;

/** Encodes an operation as one rtnetlink request. Throws NETLINK_ARGUMENT if the operation is invalid. */
export function writeOperation(writer: MessageWriter, seq: number, operation: RouteOperation): void {
  const begin = (type: number, flags: number): void => writer.message(type, NLM_F.REQUEST | flags, seq);
  switch (operation.kind) {
    case "add-veth":
      begin(RTM.NEWLINK, ADD);
      writeNewLink(writer, operation.veth, "veth", () => writeVethPeer(writer, operation.veth));
      break;
    case "add-link":
      begin(RTM.NEWLINK, ADD);
      writeNewLink(writer, operation.plain, operation.plain.kind);
      break;
    case "add-vxlan":
      begin(RTM.NEWLINK, ADD);
      writeNewLink(writer, operation.vxlan, "vxlan", () => writeVxlanData(writer, operation.vxlan));
      break;
    case "change-link":
      begin(RTM.NEWLINK, 0);
      writeLinkChange(writer, operation.link, operation.change);
      break;
    case "delete-link":
      begin(RTM.DELLINK, 0);
      writeLinkSelector(writer, operation.link);
      break;
    case "add-address":
    case "replace-address":
      begin(RTM.NEWADDR, operation.kind === "add-address" ? ADD : REPLACE);
      writeAddress(writer, operation.address);
      break;
    case "delete-address":
      begin(RTM.DELADDR, 0);
      writeAddress(writer, operation.address);
      break;
    case "add-route":
    case "replace-route":
      begin(RTM.NEWROUTE, operation.kind === "add-route" ? ADD : REPLACE);
      writeRoute(writer, operation.route);
      break;
    case "delete-route":
      begin(RTM.DELROUTE, 0);
      writeRouteSelector(writer, operation.route);
      break;
    case "add-neighbor":
    case "replace-neighbor":
      begin(RTM.NEWNEIGH, operation.kind === "add-neighbor" ? ADD : REPLACE);
      writeNeighbor(writer, operation.neighbor);
      break;
    case "delete-neighbor":
      begin(RTM.DELNEIGH, 0);
      writeNeighbor(writer, operation.neighbor);
      break;
    case "replace-qdisc":
      begin(RTM.NEWQDISC, REPLACE);
      writeQdisc(writer, operation.qdisc);
      break;
    case "delete-qdisc":
      begin(RTM.DELQDISC, 0);
      writeQdiscSelector(writer, operation.qdisc);
      break;
    case "add-redirect":
      begin(RTM.NEWTFILTER, ADD);
      writeRedirect(writer, operation.redirect);
      break;
    case "add-rule":
      begin(RTM.NEWRULE, ADD);
      writeRule(writer, operation.rule);
      break;
    case "delete-rule":
      begin(RTM.DELRULE, 0);
      writeRule(writer, operation.rule);
      break;
    default:
      unreachable(operation);
  }
  writer.endMessage();
}

/** Returns a short description of the operation for error messages, such as "Replace route 10.0.0.1/32". */
export function describeRouteOperation(operation: RouteOperation): string {
  const [verb = "", noun = ""] = operation.kind.split("-");
  const action = `${verb.charAt(0).toUpperCase()}${verb.slice(1)} ${noun}`;
  if ("veth" in operation) return `${action} ${operation.veth.name}`;
  if ("plain" in operation) return `${action} ${operation.plain.name}`;
  if ("vxlan" in operation) return `${action} ${operation.vxlan.name}`;
  if ("link" in operation) return `${action} ${operation.link}`;
  if ("address" in operation) return `${action} ${operation.address.address}`;
  if ("route" in operation) return `${action} ${operation.route.destination}`;
  if ("neighbor" in operation) return `${action} ${operation.neighbor.address ?? operation.neighbor.mac ?? ""}`;
  if ("qdisc" in operation) return `${action} ${operation.qdisc.kind} of interface ${operation.qdisc.device}`;
  if ("redirect" in operation) return `${action} of interface ${operation.redirect.device}`;
  return `${action} ${operation.rule.priority}`;
}
