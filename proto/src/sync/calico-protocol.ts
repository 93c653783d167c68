/**
 * Recognizes Calico's sync protocol, so that a misdirected peer gets a useful error. Bulrush does not speak it.
 *
 * The protocol is a stream of Go values in the format of https://pkg.go.dev/encoding/gob. Each direction begins with
 * the definition of the struct that wraps every message.
 */

import { END, envelope, envelopeType, NEXT, structType, text, TYPES } from "./gob.ts";

/** Type identifiers of the probe. A sender chooses them freely from 64 up. */
const PROBE_TYPES = { envelope: 65, hello: 66 } as const;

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
    ...envelope(PROBE_TYPES.envelope, "MsgClientHello", PROBE_TYPES.hello, hello),
  ]);
}
