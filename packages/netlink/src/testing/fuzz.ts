import { type Random, seededRandom } from "@bulrush/base";
import { IS_LONG, SEED } from "@bulrush/testkit";
import { NetlinkError } from "../errors.ts";
import { MessageReader } from "../message/message-reader.ts";

/** Number of datagrams per fuzz test. The test's timeout catches a decoder that loops forever. */
const RUNS = IS_LONG ? 30_000 : 1000;

/**
 * Fuzzes `read` with random bytes and with messages of the specified types that have random, sometimes invalid,
 * attributes. Fails with the seed if `read` throws anything other than a NetlinkError.
 */
export function fuzzReader(
  types: readonly number[],
  read: (message: MessageReader) => void,
  firstSeed: number = SEED,
): void {
  for (let seed = firstSeed; seed < firstSeed + RUNS; seed++) {
    const random = seededRandom(seed);
    const bytes = random() < 0.1 ? randomBytes(random, 200) : datagram(random, types);
    try {
      const reader = new MessageReader(bytes);
      while (reader.next()) read(reader);
    } catch (error) {
      if (!(error instanceof NetlinkError)) throw new Error(`Reader failed with seed ${seed}`, { cause: error });
    }
  }
}

function randomInt(random: Random, limit: number): number {
  return Math.floor(random() * limit);
}

function randomBytes(random: Random, maxLength: number): Uint8Array {
  return Uint8Array.from({ length: randomInt(random, maxLength + 1) }, () => randomInt(random, 256));
}

function datagram(random: Random, types: readonly number[]): Uint8Array {
  // The fixed header before the netlink attributes has 4, 8, 12 or 16 bytes. Usually give it a valid address family, so
  // that the decoder goes on to parse the attributes.
  const fixed = Uint8Array.from({ length: randomInt(random, 5) * 4 }, () => randomInt(random, 256));
  if (fixed.length > 0 && random() < 0.8) fixed[0] = [0, 1, 2, 3, 7, 10][randomInt(random, 6)] ?? 0;
  const body = concat([fixed, ...attributes(random, 0)]);
  const bytes = new Uint8Array(16 + body.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, bytes.length, true);
  view.setUint16(4, types[randomInt(random, types.length)] ?? 0, true);
  view.setUint16(6, randomInt(random, 0x1000), true);
  bytes.set(body, 16);
  return bytes;
}

function attributes(random: Random, depth: number): Uint8Array[] {
  return Array.from({ length: randomInt(random, 6) }, () => {
    const nested = depth < 5 && random() < 0.6;
    const payload = nested ? concat(attributes(random, depth + 1)) : randomBytes(random, 20);
    const bytes = new Uint8Array((payload.length + 4 + 3) & ~3);
    const view = new DataView(bytes.buffer);
    const lengthError = random() < 0.05 ? randomInt(random, 17) - 8 : 0;
    view.setUint16(0, Math.max(0, payload.length + 4 + lengthError), true);
    view.setUint16(2, randomInt(random, 32), true);
    bytes.set(payload, 4);
    return bytes;
  });
}

function concat(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}
