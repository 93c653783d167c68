import type { ExpressionCodec } from "./codec.ts";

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
const NFTA_LOG = { GROUP: 1, PREFIX: 2, SNAPLEN: 3, LEVEL: 5 } as const;
/** The kernel's default log level, LOGLEVEL_WARNING. */
const DEFAULT_LEVEL = 4;

export const LOG_CODEC: ExpressionCodec<LogExpression> = {
  attributes: NFTA_LOG,
  write(writer, log) {
    if (log.prefix !== "") writer.attrString(NFTA_LOG.PREFIX, log.prefix);
    if (log.target.kind === "level") {
      writer.attrU32be(NFTA_LOG.LEVEL, log.target.level);
      return;
    }
    writer.attrU16be(NFTA_LOG.GROUP, log.target.group);
    if (log.target.snaplen > 0) writer.attrU32be(NFTA_LOG.SNAPLEN, log.target.snaplen);
  },
  read(attributes) {
    const group = attributes.find(NFTA_LOG.GROUP)?.u16be();
    const snaplen = attributes.find(NFTA_LOG.SNAPLEN)?.u32be() ?? 0;
    const level = attributes.find(NFTA_LOG.LEVEL)?.u32be() ?? DEFAULT_LEVEL;
    return {
      name: "log",
      prefix: attributes.find(NFTA_LOG.PREFIX)?.string() ?? "",
      target: group === undefined ? { kind: "level", level } : { kind: "group", group, snaplen },
    };
  },
  key(log) {
    const { target } = log;
    const destination =
      target.kind === "level" ? `level ${target.level}` : `group ${target.group} snaplen ${target.snaplen}`;
    return `log ${JSON.stringify(log.prefix)} ${destination}`;
  },
};
