import { compareAddresses } from "@bulrush/ip";
import { type BGPPeerResource, intendedProtection, parseAsNumber, parsePeerAddress } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import type { Cluster, Node } from "./cluster.ts";
import { errorsOf } from "./resources.ts";
import type { Session } from "./sessions.ts";

/**
 * Returns a problem for each invalid BGPPeer whose password or filters may have been meant for a session that lacks them.
 * The node then keeps its configuration: ending every such session would let one typo take down the mesh.
 */
export function findDowngrades({ resources, self }: Cluster, sessions: readonly Session[]): string[] {
  const { peers, incompletePeers } = resources;
  const mesh = sessions.filter(({ type }) => type === "NodeMesh");
  return [...peers, ...incompletePeers].flatMap(([name, { spec }]) => {
    if (!spec || spec.localWorkloadSelector || errorsOf("BGPPeer", spec).length === 0) return [];
    const { hasPassword, filters } = intendedProtection(spec);
    const isWeaker = (session: Session) =>
      (hasPassword && !session.password) ||
      filters.some((filter) => !session.spec.filters?.some((own) => own === filter));
    // Precedence has decided among complete BGPPeers, but a misspelled field still leaves their sessions to the mesh.
    const weaker = (incompletePeers.has(name) ? sessions : mesh).filter(isWeaker).find(mayDescribe(spec, self));
    if (weaker === undefined) return [];
    return (
      `BGPPeer ${name} is invalid, and other sessions (${weaker.source}) could replace its own without its ` +
      "password or filters; BIRD's configuration is not updated"
    );
  });
}

/** Returns a test of whether `spec` could describe a session of `self`. A missing field matches every node. */
function mayDescribe(spec: NonNullable<BGPPeerResource["spec"]>, self: Node): (session: Session) => boolean {
  const target = parsePeerAddress(spec.peerIP ?? "")?.address;
  const as = parseAsNumber(spec.asNumber ?? "");
  const locals = parseSelector(spec.nodeSelector || "all()");
  const remotes = parseSelector(spec.peerSelector || "all()");
  const isLocal = (node: Node | undefined) =>
    node && (spec.node ? node.name === spec.node : locals.evaluate(node.labels));
  const isRemote = (node: Node | undefined, address: Session["address"] | undefined) => {
    if (node && as && node.as !== as) return false;
    return target ? address && compareAddresses(address, target) === 0 : node && remotes.evaluate(node.labels);
  };
  return ({ node, address }) => {
    if (isLocal(self) && isRemote(node, address)) return true;
    const own = self.addresses.find(({ family }) => family === address.family);
    return Boolean(spec.reversePeering !== "Manual" && isLocal(node) && isRemote(self, own));
  };
}
