import { type Probe, PROBE_PORT, STATE_NEW, TCP_SYN, type XtExtension } from "./forward-chain.ts";

const XT_CONNTRACK = { STATE: 1, STATE_ALIAS: 1 << 13 } as const;
const XT_PHYSDEV_OP_BRIDGED = 4;

/**
 * Returns whether a probe packet satisfies an iptables match, or undefined if the result is unknown. The byte offsets
 * follow the structures in linux/netfilter/xt_*.h.
 */
export function xtMatches({ extension, revision, info }: XtExtension, probe: Probe): boolean | undefined {
  switch (extension) {
    case "comment":
      return true;
    case "state":
      return (info.readUInt32LE(0) & STATE_NEW) !== 0;
    case "conntrack":
      return conntrackMatches(info);
    case "mark":
    case "connmark":
      return (info.readUInt32LE(0) === 0) === (info.readUInt8(8) === 0);
    case "tcp":
      return tcpMatches(info);
    case "multiport":
      return revision === 1 ? multiportMatches(info) : undefined;
    case "physdev": {
      const wantsBridged = (info.readUInt8(65) & ~info.readUInt8(64) & XT_PHYSDEV_OP_BRIDGED) !== 0;
      return wantsBridged && probe.from.device.index !== probe.to.device.index ? false : undefined;
    }
    default:
      return undefined;
  }
}

function conntrackMatches(info: Buffer): boolean | undefined {
  const flags = info.readUInt16LE(146) & ~XT_CONNTRACK.STATE_ALIAS;
  if ((flags & XT_CONNTRACK.STATE) === 0) return undefined;
  const inverted = (info.readUInt16LE(148) & XT_CONNTRACK.STATE) !== 0;
  if (((info.readUInt8(150) & STATE_NEW) !== 0) === inverted) return false;
  return flags === XT_CONNTRACK.STATE ? true : undefined;
}

function tcpMatches(info: Buffer): boolean | undefined {
  if (info.readUInt8(8) !== 0) return undefined;
  const tests = [hasPort(info, 0, 2), hasPort(info, 4, 6), (TCP_SYN & info.readUInt8(9)) === info.readUInt8(10)];
  return tests.every((matches, bit) => matches === ((info.readUInt8(11) & (1 << bit)) === 0));
}

function multiportMatches(info: Buffer): boolean {
  let found = false;
  for (let i = 0; i < info.readUInt8(1); i++) {
    const first = i;
    const isRange = info.readUInt8(32 + i) !== 0;
    if (isRange) i++;
    found ||= hasPort(info, 2 + 2 * first, 2 + 2 * i);
  }
  return found === (info.readUInt8(47) === 0);
}

function hasPort(info: Buffer, minOffset: number, maxOffset: number): boolean {
  return info.readUInt16LE(minOffset) <= PROBE_PORT && PROBE_PORT <= info.readUInt16LE(maxOffset);
}
