/** Chooses IPv4 addresses for pods that have none. */
import { hash } from "node:crypto";
import { pushAll } from "@bulrush/base";
import {
  type Cidr,
  containsAddress,
  containsCidr,
  formatAddress,
  formatCidr,
  isHostCidr,
  maskCidr,
  parseCidr,
} from "@bulrush/ip";
import { isObject, type Resource } from "@bulrush/model";
import { objectAt } from "./object-at.ts";

/** Assigns addresses. The sides of a comparison share one plan, so that a pod has the same address in both. */
export interface AddressPlan {
  /** Describes the chosen network and the reason: `10.244.0.0/16, which no address rule matches`. */
  readonly description: string;
  /** Returns the address of `namespace/name`, or undefined if the network is full. */
  addressOf(pod: string): string | undefined;
}

/** The addresses that a rule or network set matches. */
interface Block {
  readonly nets: readonly Cidr[];
  readonly except: readonly Cidr[];
}

const slash16 = (first: number, second: number): Cidr => parseCidr(`${first}.${second}.0.0/16`) as Cidr;

const USUAL_NETWORK = slash16(10, 244);

/**
 * Only RFC 1918 networks are candidates: a rule about "the internet" or "all private networks" is written on the
 * premise that pods have private addresses.
 */
const CANDIDATES: readonly Cidr[] = [
  USUAL_NETWORK,
  ...Array.from({ length: 256 }, (_, i) => slash16(10, 255 - i)),
  ...Array.from({ length: 16 }, (_, i) => slash16(172, 31 - i)),
  slash16(192, 168),
];

/** The fields that hold the addresses that a rule or network set matches, in v3 resources and v1 values. */
const MATCH_FIELDS = ["cidr", "nets", "networks", "src_net", "dst_net", "src_nets", "dst_nets"];
const EXCEPT_FIELDS = ["except", "notNets", "!src_net", "!dst_net", "!src_nets", "!dst_nets"];

/**
 * Plans addresses in the first enabled IPv4 IPPool or, without one, in the private /16 that the fewest address rules
 * match. An address is derived from the pod's name, and is never one that the resources mention or that an
 * IPAM block gives to a node.
 */
export function planPodAddresses(resources: readonly Pick<Resource, "kind" | "spec" | "status">[]): AddressPlan {
  const blocks: Block[] = [];
  const taken = new Set<number>();
  const allocated: Cidr[] = [];
  let pool: Cidr | undefined;
  for (const { kind, spec, status } of resources) {
    const { cidr, disabled, allowedUses } = objectAt(spec);
    if (kind === "IPPool" && disabled !== true && (!Array.isArray(allowedUses) || allowedUses.includes("Workload")))
      pool ??= networksIn([cidr])[0];
    if (kind === "IPAMBlock") pushAll(allocated, networksIn([cidr]));
    const isMatcher = /(?:Policy|NetworkSet|Profile)$/.test(kind);
    visit([spec, status], (value) => {
      if (typeof value === "string")
        for (const { words } of networksIn([value]).filter(isHostCidr)) taken.add(words[0] ?? 0);
      if (typeof value === "string" || !isMatcher || !isObject(value)) return;
      const read = (fields: readonly string[]): Cidr[] => networksIn(fields.flatMap((field) => value[field]));
      const nets = read(MATCH_FIELDS);
      const except = read(EXCEPT_FIELDS);
      if (nets.length + except.length > 0)
        blocks.push({ nets: nets.length > 0 ? nets : networksIn(["0.0.0.0/0"]), except });
    });
  }
  const { network, reason } = pool ? { network: pool, reason: "the first IPPool" } : leastMatched(blocks);
  const size = 2 ** (32 - network.prefixLength);
  const assigned = new Map<string, string>();
  return {
    description: `${formatCidr(network)}, ${reason}`,
    addressOf(pod) {
      const start = hash("sha256", pod, "buffer").readUInt32BE();
      for (let i = 0; i < size && !assigned.has(pod); i++) {
        const word = (network.words[0] ?? 0) + ((start + i) % size);
        if (taken.has(word) || word % 256 === 0 || word % 256 === 255) continue;
        if (allocated.some((block) => containsAddress(block, { family: 4, words: [word] }))) continue;
        taken.add(word);
        assigned.set(pod, formatAddress({ family: 4, words: [word] }));
      }
      return assigned.get(pod);
    },
  };
}

/** A rule for "everything except 10.0.0.0/8" means "outside the cluster", so the pods are among its exceptions. */
function candidatesFor(blocks: readonly Block[]): readonly Cidr[] {
  const internetRules = blocks.filter(({ nets }) => nets.some(({ prefixLength }) => prefixLength === 0));
  const exceptions = internetRules.flatMap(({ except }) => except);
  const isExcepted = (network: Cidr): boolean => exceptions.some((net) => containsCidr(net, network));
  // Exceptions that leave out the usual pod network may only describe a LAN.
  return isExcepted(USUAL_NETWORK) ? CANDIDATES.filter(isExcepted) : CANDIDATES;
}

function leastMatched(blocks: readonly Block[]): { readonly network: Cidr; readonly reason: string } {
  let best = { network: USUAL_NETWORK, matches: Infinity };
  for (const network of candidatesFor(blocks)) {
    const matches = blocks.filter(
      ({ nets, except }) =>
        nets.some((net) => containsCidr(net, network) || containsCidr(network, net)) &&
        !except.some((net) => containsCidr(net, network)),
    ).length;
    if (matches < best.matches) best = { network, matches };
    if (matches === 0) return { network, reason: "which no address rule matches" };
  }
  return { network: best.network, reason: "the private network that the fewest address rules match" };
}

function networksIn(values: readonly unknown[]): Cidr[] {
  return values.flatMap((value) => {
    const cidr = typeof value === "string" ? parseCidr(value) : undefined;
    return cidr?.family === 4 ? [maskCidr(cidr)] : [];
  });
}

function visit(value: unknown, callback: (value: unknown) => void): void {
  callback(value);
  if (typeof value === "object" && value !== null) for (const child of Object.values(value)) visit(child, callback);
}
