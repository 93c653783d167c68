import type { AttributeReader, MessageWriter } from "@bulrush/netlink";

/** Logs the packet to the kernel log or to an NFLOG group. */
export interface LogExpression {
  readonly name: "log";
  readonly prefix: string;
  readonly target:
    | { readonly kind: "level"; readonly level: number }
    /** An NFLOG group. A `snaplen` of 0 copies the whole packet. */
    | { readonly kind: "group"; readonly group: number; readonly snaplen: number };
}

/** Constants from linux/netfilter/nf_tables.h: enum nft_log_attributes. */
const NFTA_LOG = { GROUP: 1, PREFIX: 2, SNAPLEN: 3, QTHRESHOLD: 4, LEVEL: 5 } as const;
/** The kernel's default log level, LOGLEVEL_WARNING. */
const DEFAULT_LEVEL = 4;

export function writeLog(writer: MessageWriter, log: LogExpression): void {
  if (log.prefix !== "") writer.attrString(NFTA_LOG.PREFIX, log.prefix);
  if (log.target.kind === "level") {
    writer.attrU32be(NFTA_LOG.LEVEL, log.target.level);
    return;
  }
  writer.attrU16be(NFTA_LOG.GROUP, log.target.group);
  if (log.target.snaplen > 0) writer.attrU32be(NFTA_LOG.SNAPLEN, log.target.snaplen);
}

export function readLog(attributes: AttributeReader): LogExpression {
  let prefix = "";
  let group: number | undefined;
  let snaplen = 0;
  let level = DEFAULT_LEVEL;
  while (attributes.next()) {
    if (attributes.type === NFTA_LOG.PREFIX) prefix = attributes.string();
    else if (attributes.type === NFTA_LOG.GROUP) group = attributes.u16be();
    else if (attributes.type === NFTA_LOG.SNAPLEN) snaplen = attributes.u32be();
    else if (attributes.type === NFTA_LOG.LEVEL) level = attributes.u32be();
  }
  return {
    name: "log",
    prefix,
    target: group === undefined ? { kind: "level", level } : { kind: "group", group, snaplen },
  };
}

export function logKey(log: LogExpression): string {
  const { target } = log;
  const destination =
    target.kind === "level" ? `level ${target.level}` : `group ${target.group} snaplen ${target.snaplen}`;
  return `log ${JSON.stringify(log.prefix)} ${destination}`;
}
