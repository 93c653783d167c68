import { CTA } from "./flow-codec.ts";

/** Classic BPF opcodes (linux/bpf_common.h). A is the accumulator, X the index register and K the operand. */
const OP = {
  setA: 0x00,
  setX: 0x01,
  loadWord: 0x20,
  loadByte: 0x30,
  loadByteAfterX: 0x50,
  copyAToX: 0x07,
  and: 0x54,
  ifEqual: 0x15,
  ifAnyBit: 0x45,
  keepBytes: 0x06,
} as const;
/** SKF_AD_NLATTR: loading it finds the attribute of type X from offset A on, and yields its offset or 0. */
const FIND_ATTRIBUTE = 0xffff_f00c;

/** Offsets in a conntrack event, which starts with its original tuple. */
export const OFFSET = { highFlags: 7, family: 16, attributes: 20, source: 32 } as const;
/** Offsets from the start of CTA_STATUS to its low byte, and from CTA_PROTOINFO to its protocol and its state. */
export const WITHIN = { status: 7, protocol: 6, state: 12 } as const;
/** NLM_F_CREATE, in the high byte of the message's flags. */
export const CREATED = 4;
/** Values of enum ip_conntrack_status, enum tcp_conntrack and enum sctp_conntrack. */
export const STATUS = { expected: 1, seenReply: 2, assured: 4 } as const;
export const STATE = { synSent: 1, synReceived: 2, cookieEchoed: 3 } as const;
const PROTOINFO_TCP = 1;

type Instruction = readonly [opcode: number, operand: number, jumps?: { readonly yes?: string; readonly no?: string }];

function find(type: number): Instruction[] {
  return [
    [OP.setA, OFFSET.attributes],
    [OP.setX, type],
    [OP.loadWord, FIND_ATTRIBUTE],
    [OP.copyAToX, 0],
  ];
}

/** The program, as labeled blocks. Each block falls through to the next. */
const BLOCKS: Readonly<Record<string, readonly Instruction[]>> = {
  // Sources in 127.0.0.0/8 and ::/32.
  loopback: [
    [OP.loadByte, OFFSET.source],
    [OP.ifEqual, 127, { yes: "drop" }],
    [OP.loadWord, OFFSET.source],
    [OP.ifEqual, 0, { yes: "drop" }],
  ],
  otherZone: [...find(CTA.ZONE), [OP.ifEqual, 0, { no: "drop" }]],
  related: [...find(CTA.STATUS), [OP.loadByteAfterX, WITHIN.status], [OP.ifAnyBit, STATUS.expected, { yes: "drop" }]],
  created: [
    [OP.loadByte, OFFSET.highFlags],
    [OP.ifAnyBit, CREATED, { yes: "keep" }],
  ],
  updated: [
    ...find(CTA.PROTOINFO),
    [OP.ifEqual, 0, { yes: "stateless" }],
    [OP.loadByteAfterX, WITHIN.protocol],
    [OP.ifEqual, PROTOINFO_TCP, { no: "sctp" }],
    [OP.loadByteAfterX, WITHIN.state],
    [OP.ifEqual, STATE.synReceived, { yes: "keep", no: "drop" }],
  ],
  sctp: [
    [OP.loadByteAfterX, WITHIN.state],
    [OP.ifEqual, STATE.cookieEchoed, { yes: "keep", no: "drop" }],
  ],
  stateless: [
    ...find(CTA.STATUS),
    [OP.loadByteAfterX, WITHIN.status],
    [OP.and, STATUS.seenReply | STATUS.assured],
    [OP.ifEqual, STATUS.seenReply, { no: "drop" }],
  ],
  keep: [[OP.keepBytes, 0xffff]],
  drop: [[OP.keepBytes, 0]],
};

/**
 * Returns a socket filter, as an array of `struct sock_filter`, that keeps the first event of a connection and the one
 * that shows it answered. A short TCP connection has four more.
 */
export function eventFilter(): Uint8Array {
  const program = Object.values(BLOCKS).flat();
  const bytes = Buffer.alloc(program.length * 8);
  for (const [i, [opcode, operand, jumps]] of program.entries()) {
    const distanceTo = (label: string | undefined): number =>
      label === undefined ? 0 : program.findIndex((each) => each === BLOCKS[label]?.[0]) - i - 1;
    bytes.writeUInt16LE(opcode, i * 8);
    bytes.writeUInt8(distanceTo(jumps?.yes), i * 8 + 2);
    bytes.writeUInt8(distanceTo(jumps?.no), i * 8 + 3);
    bytes.writeUInt32LE(operand, i * 8 + 4);
  }
  return bytes;
}
