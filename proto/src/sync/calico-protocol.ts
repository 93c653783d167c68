/**
 * Recognizes Calico's sync protocol, so that a misdirected peer gets a useful error. Bulrush does not speak it.
 *
 * The protocol is a stream of Go values in the format of https://pkg.go.dev/encoding/gob. Each direction begins with
 * the definition of the struct that wraps every message.
 */

/** Identifiers of gob's predefined types. */
const TYPES = { bool: 1, string: 6, interface: 8 } as const;
/** Type identifiers of the probe. A sender chooses them freely from 64 up. */
const PROBE_TYPES = { envelope: 65, hello: 66 } as const;
/** The name by which Calico's Typha looks up the type of a client's first message. */
const HELLO_NAME = "github.com/projectcalico/typha/pkg/syncproto.MsgClientHello";
/** Ends a struct. */
const END = 0;
/** Precedes a struct field that directly follows the previous one, as the difference of their field numbers. */
const NEXT = 1;

/** The number of leading bytes that {@link isCalicoProtocol} needs at most. */
export const CALICO_PREFIX_BYTES = 64;

/** Returns true if `head`, the first bytes from a peer, is the start of a stream of Calico's sync protocol. */
export function isCalicoProtocol(head: Uint8Array): boolean {
  // The type's identifier depends on what the sender's process encoded earlier. It follows the one-byte length.
  const [, first = 0, second = 0, third = 0] = head;
  const negated = first === 0xff ? second : first === 0xfe ? (second << 8) | third : first;
  return envelopeType((negated + 1) >> 1, "Envelope").every((byte, i) => head[i] === byte);
}

/**
 * Returns a hello that makes Calico's Typha identify itself, which it does not do in response to anything else. The
 * hello carries no credentials or host name, and asks for the smallest stream. It does not satisfy
 * {@link isCalicoProtocol}, so a Bulrush Typha does not mistake its sender for a Calico client.
 */
export function calicoProbe(): Uint8Array {
  const hello = [NEXT, ...text("Bulrush protocol probe"), NEXT, ...text("node-status"), NEXT, 1, END];
  return Uint8Array.from([
    // A gob receiver matches field names and ignores type names.
    ...envelopeType(PROBE_TYPES.envelope, "Probe"),
    ...structType(PROBE_TYPES.hello, "Hello", {
      Info: TYPES.string,
      SyncerType: TYPES.string,
      SupportsModernPolicyKeys: TYPES.bool,
    }),
    ...sized([
      ...int(PROBE_TYPES.envelope),
      NEXT,
      ...text(HELLO_NAME),
      ...int(PROBE_TYPES.hello),
      ...sized(hello),
      END,
    ]),
  ]);
}

function envelopeType(id: number, name: string): number[] {
  return structType(id, name, { Message: TYPES.interface });
}

/** Encodes the message that defines a struct type: a `wireType` whose third field, `StructT`, is set. */
function structType(id: number, name: string, fields: Readonly<Record<string, number>>): number[] {
  const named = (label: string, type: number): number[] => [NEXT, ...text(label), NEXT, ...int(type), END];
  const list = Object.entries(fields).map(([label, type]) => named(label, type));
  return sized([...int(-id), 3, NEXT, ...named(name, id), NEXT, ...uint(list.length), ...list.flat(), END, END]);
}

function text(value: string): number[] {
  return sized([...new TextEncoder().encode(value)]);
}

function sized(bytes: readonly number[]): number[] {
  return [...uint(bytes.length), ...bytes];
}

function int(value: number): number[] {
  return uint(value < 0 ? (~value << 1) | 1 : value << 1);
}

/** Encodes an integer below 65,536: as itself if below 128, otherwise big-endian after its negated byte count. */
function uint(value: number): number[] {
  if (value < 0x80) return [value];
  return value < 0x100 ? [0xff, value] : [0xfe, value >> 8, value & 0xff];
}
