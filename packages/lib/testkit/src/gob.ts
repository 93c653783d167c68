/**
 * Returns the first message of a Go gob stream whose values have the type `struct { Message any }`, with type
 * identifier `id` (64 or 65, as in a fresh process, or 300). Written by hand from https://pkg.go.dev/encoding/gob.
 */
export function gobStructDefinition(name: string, id: 64 | 65 | 300 = 64): Buffer {
  const [negatedId, ownId] = { 64: ["7f", "ff80"], 65: ["ff81", "ff82"], 300: ["fe0257", "fe0258"] }[id];
  const text = (value: string): string => Buffer.from([value.length, ...Buffer.from(value)]).toString("hex");
  const commonType = `01${text(name)}01${ownId}00`;
  const interfaceField = `01${text("Message")}011000`;
  const body = Buffer.from(`${negatedId}0301${commonType}0101${interfaceField}0000`, "hex");
  return Buffer.from([body.length, ...body]);
}
