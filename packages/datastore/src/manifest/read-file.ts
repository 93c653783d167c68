import { isUtf8 } from "node:buffer";
import { promises as fs } from "node:fs";
import { decodeText, messageOf, readAtMost } from "@bulrush/base";
import { type ParsedManifest, parseManifest } from "./parse.ts";

/** Size of one manifest file. A larger file is reported as a problem and not parsed. */
export const DEFAULT_MAX_FILE_BYTES: number = 16 * 1024 * 1024;
/** Manifest files in one directory tree. Exceeding it is reported as a problem, and writers create no further file. */
export const DEFAULT_MAX_FILES = 20_000;

/** What the decoder makes of an invalid byte. */
const REPLACEMENT_CHARACTER = "\uFFFD";

/** Parses the text of a manifest file. Must not throw. */
export type ManifestParser = (text: string, file: string) => ParsedManifest;

/** Parses the bytes of a manifest. Never throws. */
function parseManifestBytes(bytes: Uint8Array, file: string, parse: ManifestParser = parseManifest): ParsedManifest {
  const text = decodeText(bytes);
  // A corrupt or encrypted file must fail as a whole, even if parts of it parse. kubectl rejects NUL too.
  const isBinary = text.includes("\0") && !isUtf8(bytes);
  if (isBinary) return failedManifest(file, "Not UTF-8 text");
  const parsed = parse(text, file);
  if (!text.includes(REPLACEMENT_CHARACTER) || isUtf8(bytes)) return parsed;
  // A damaged value would change a policy: `role != 'invit\uFFFD'` matches everyone.
  const damaged = parsed.resources.find(({ resource }) =>
    JSON.stringify(specOf(resource)).includes(REPLACEMENT_CHARACTER),
  );
  if (damaged === undefined) return parsed;
  const message = "Not UTF-8 text: the spec of this object has an invalid byte. Save the file as UTF-8";
  return { resources: [], problems: [{ severity: "error", message, source: damaged.source }] };
}

function specOf(resource: object): unknown {
  return ("spec" in resource && resource.spec) || {};
}

/** Returns a parse result with no resources and one file-level error. */
export function failedManifest(file: string, message: string): ParsedManifest {
  return { resources: [], problems: [{ severity: "error", message, source: { file, document: 0, line: 0 } }] };
}

/** Reads and parses a file of at most `maxBytes`. Never throws. */
export async function readManifestFile(
  absolute: string,
  file: string,
  maxBytes: number,
  parse?: ManifestParser,
): Promise<ParsedManifest> {
  try {
    await using handle = await fs.open(absolute, "r");
    const stat = await handle.stat();
    if (stat.isFIFO()) {
      // A pipe, as in `-f <(helm template)`, has no size. If it is empty, its command has probably failed.
      const stream = handle.createReadStream();
      const parsed = await readStream(stream, maxBytes, parse, file);
      return stream.bytesRead === 0 ? failedManifest(file, "The pipe is empty") : parsed;
    }
    const { size } = stat;
    if (size > maxBytes) return failedManifest(file, `File size is ${size} bytes, limit is ${maxBytes}`);
    return parseManifestBytes(await readBounded(handle, size, maxBytes), file, parse);
  } catch (error) {
    return failedManifest(file, `Cannot read the file: ${messageOf(error)}`);
  }
}

/** Reads and parses a stream of at most `maxBytes`. */
export async function readStream(
  stream: AsyncIterable<Uint8Array>,
  maxBytes: number,
  parse?: ManifestParser,
  file = "-",
): Promise<ParsedManifest> {
  const bytes = await readAtMost(stream, maxBytes);
  if (bytes === undefined) return failedManifest(file, `Input exceeds the limit of ${maxBytes} bytes`);
  return parseManifestBytes(bytes, file, parse);
}

/** Reads at most `maxBytes`, even if the file grows during the read. */
async function readBounded(handle: fs.FileHandle, size: number, maxBytes: number): Promise<Uint8Array> {
  const buffer = Buffer.allocUnsafe(Math.min(size + 1, maxBytes));
  let used = 0;
  while (used < buffer.length) {
    const { bytesRead } = await handle.read(buffer, used, buffer.length - used, used);
    used += bytesRead;
    // The buffer is larger than the file's expected size, so a read that stops at exactly `size` bytes has reached the
    // end of the file. Stopping here saves one read call.
    if (bytesRead === 0 || used === size) break;
  }
  return buffer.subarray(0, used);
}
