/** Encodes the few values in the format of https://pkg.go.dev/encoding/gob that a client of Calico's Typha sends. */

/** Identifiers of gob's predefined types. */
export const TYPES = { bool: 1, string: 6, interface: 8 } as const;
/** Ends a struct. */
export const END = 0;
/** Precedes a struct field that directly follows the previous one, as the difference of their field numbers. */
export const NEXT = 1;

/** Wraps an encoded struct of the type `typeId`. Calico's Typha looks up its own type for the struct by `name`. */
export function envelope(id: number, name: string, typeId: number, struct: readonly number[]): number[] {
  const registered = text(`github.com/projectcalico/typha/pkg/syncproto.${name}`);
  return sized([...int(id), NEXT, ...registered, ...int(typeId), ...sized(struct), END]);
}

export function envelopeType(id: number, name: string): number[] {
  return structType(id, name, { Message: TYPES.interface });
}

/** Encodes the message that defines a struct type: a `wireType` whose third field, `StructT`, is set. */
export function structType(id: number, name: string, fields: Readonly<Record<string, number>>): number[] {
  const named = (label: string, type: number): number[] => [NEXT, ...text(label), NEXT, ...int(type), END];
  const list = Object.entries(fields).map(([label, type]) => named(label, type));
  const structField = 3;
  const commonType = named(name, id);
  const fieldList = [...uint(list.length), ...list.flat()];
  const definition = [NEXT, ...commonType, NEXT, ...fieldList, END];
  // A negative ID marks the message as a type definition.
  return sized([...int(-id), structField, ...definition, END]);
}

export function text(value: string): number[] {
  return sized([...new TextEncoder().encode(value)]);
}

export function sized(bytes: readonly number[]): number[] {
  return [...uint(bytes.length), ...bytes];
}

/** Encodes a signed integer. Bit 0 is the sign, and the other bits are complemented if it is set. */
export function int(value: number): number[] {
  return uint(value < 0 ? (~value << 1) | 1 : value << 1);
}

/** Encodes an integer below 65,536: as itself if below 128, otherwise big-endian after its negated byte count. */
function uint(value: number): number[] {
  if (value < 0x80) return [value];
  return value < 0x100 ? [0xff, value] : [0xfe, value >> 8, value & 0xff];
}
