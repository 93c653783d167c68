import { type Probe, PROBE_PORT, STATE_NEW, STATE_UNTRACKED, TCP_SYN, type XtExtension } from "./firewall-chain.ts";

const XT_CONNTRACK = { STATE: 1, STATE_ALIAS: 1 << 13, STATE_UNTRACKED: 1 << 8 } as const;
const XT_MULTIPORT = { SOURCE: 0, DESTINATION: 1 } as const;
const XT_PHYSDEV_OP_BRIDGED = 4;

/**
 * Returns whether a probe packet satisfies an iptables match, or undefined if the result is unknown. The byte offsets
 * follow the structures in linux/netfilter/xt_*.h.
 */
export function xtMatches({ extension, revision, info }: XtExtension, probe: Probe): boolean | undefined {
  const isTracked = probe.udpPort === undefined;
  const port = probe.udpPort ?? PROBE_PORT;
  switch (extension) {
    case "comment":
      return true;
    case "state":
      return (info.readUInt32LE(0) & (isTracked ? STATE_NEW : STATE_UNTRACKED)) !== 0;
    case "conntrack":
      return conntrackMatches(info, isTracked ? STATE_NEW : XT_CONNTRACK.STATE_UNTRACKED);
    case "mark":
    case "connmark":
      return (info.readUInt32LE(0) === 0) === (info.readUInt8(8) === 0);
    case "tcp":
      return tcpMatches(info);
    case "udp":
      return allMatch([hasPort(info, 0, 2), hasPort(info, 4, 6, port)], info.readUInt8(8));
    case "multiport":
      return revision === 1 ? multiportMatches(info, port) : undefined;
    case "physdev": {
      const wantsBridged = (info.readUInt8(65) & ~info.readUInt8(64) & XT_PHYSDEV_OP_BRIDGED) !== 0;
      return wantsBridged && probe.from.device.index !== probe.to.device.index ? false : undefined;
    }
    default:
      return undefined;
  }
}

function conntrackMatches(info: Buffer, state: number): boolean | undefined {
  const flags = info.readUInt16LE(146) & ~XT_CONNTRACK.STATE_ALIAS;
  if ((flags & XT_CONNTRACK.STATE) === 0) return undefined;
  const inverted = (info.readUInt16LE(148) & XT_CONNTRACK.STATE) !== 0;
  if (((info.readUInt16LE(150) & state) !== 0) === inverted) return false;
  return flags === XT_CONNTRACK.STATE ? true : undefined;
}

function tcpMatches(info: Buffer): boolean | undefined {
  if (info.readUInt8(8) !== 0) return undefined;
  const tests = [hasPort(info, 0, 2), hasPort(info, 4, 6), (TCP_SYN & info.readUInt8(9)) === info.readUInt8(10)];
  return allMatch(tests, info.readUInt8(11));
}

/** True if every test holds, except that each bit of `inverted` negates one test. */
function allMatch(tests: readonly boolean[], inverted: number): boolean {
  return tests.every((matches, bit) => matches === ((inverted & (1 << bit)) === 0));
}

function multiportMatches(info: Buffer, destinationPort: number): boolean {
  const side = info.readUInt8(0);
  const ports = [side !== XT_MULTIPORT.DESTINATION && PROBE_PORT, side !== XT_MULTIPORT.SOURCE && destinationPort];
  let found = false;
  for (let i = 0; i < info.readUInt8(1); i++) {
    const first = i;
    const isRange = info.readUInt8(32 + i) !== 0;
    if (isRange) i++;
    for (const port of ports) found ||= port !== false && hasPort(info, 2 + 2 * first, 2 + 2 * i, port);
  }
  return found === (info.readUInt8(47) === 0);
}

function hasPort(info: Buffer, minOffset: number, maxOffset: number, port: number = PROBE_PORT): boolean {
  return info.readUInt16LE(minOffset) <= port && port <= info.readUInt16LE(maxOffset);
}
