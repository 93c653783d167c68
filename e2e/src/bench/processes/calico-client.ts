import type { Socket } from "node:net";
import { gob } from "@bulrush/proto";

const { END, NEXT, TYPES } = gob;
const IDS = { envelope: 65, strings: 66, hello: 67, empty: 68 } as const;
const ACK = gob.envelope(IDS.envelope, "MsgACK", IDS.empty, [END]);
const PONG = gob.envelope(IDS.envelope, "MsgPong", IDS.empty, [END]);
/** Typha's default interval between pings. It does not match pongs to pings. */
const PONG_INTERVAL_MS = 10_000;
/** More than Typha sends before the snapshot. */
const HANDSHAKE_BYTES = 2000;
const QUIET_MS = 1000;

/** Asks for the compressed stream and the shared snapshot, as Felix does. */
function handshake(hostname: string): Uint8Array {
  const hello = [NEXT, ...gob.text(hostname), NEXT, 1, NEXT, 1, NEXT, 1, ...gob.text("snappy"), END];
  const strings = [NEXT, ...gob.text("Strings"), NEXT, ...gob.int(IDS.strings), END];
  return Uint8Array.from([
    ...gob.envelopeType(IDS.envelope, "Envelope"),
    // A `wireType` whose second field, `SliceT`, is set.
    ...gob.sized([...gob.int(-IDS.strings), 2, NEXT, ...strings, NEXT, ...gob.int(TYPES.string), END, END]),
    ...gob.structType(IDS.hello, "Hello", {
      Hostname: TYPES.string,
      SupportsDecoderRestart: TYPES.bool,
      SupportsModernPolicyKeys: TYPES.bool,
      SupportedCompressionAlgorithms: IDS.strings,
    }),
    ...gob.structType(IDS.empty, "Empty", {}),
    ...gob.envelope(IDS.envelope, "MsgClientHello", IDS.hello, hello),
    // Typha waits for an ack before and after the snapshot. A client that decodes nothing can send both at once.
    ...ACK,
    ...ACK,
  ]);
}

/** A client of Calico's Typha that discards the stream. Losing the connection ends the process with an error. */
export class CalicoClient {
  /** The number of bytes received. */
  bytes = 0;
  #hasSnapshot = false;

  constructor(socket: Socket, hostname: string) {
    const quiet = setTimeout(() => {
      this.#hasSnapshot = this.bytes > HANDSHAKE_BYTES;
    }, QUIET_MS);
    socket.write(handshake(hostname));
    setInterval(() => socket.write(Uint8Array.from(PONG)), PONG_INTERVAL_MS);
    socket.on("data", (chunk) => {
      this.bytes += chunk.length;
      if (!this.#hasSnapshot) quiet.refresh();
    });
    socket.on("close", () => {
      throw new Error(`Calico's Typha disconnected ${hostname} after ${this.bytes} bytes`);
    });
  }

  /** True once the stream has paused after the handshake, which in an idle cluster marks the end of the snapshot. */
  get isInSync(): boolean {
    return this.#hasSnapshot;
  }
}
