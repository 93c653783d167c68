import { readFileSync, rmSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { crc32 } from "node:zlib";
import pLimit from "p-limit";
import { hasCode } from "@bulrush/base";
import { replaceFile } from "@bulrush/base/files";
import type { Logger } from "@bulrush/runtime";

/** Holds a CRC-32 in 4 big-endian bytes, and then V8's serialization of a value. Rename it when that value's type changes. */
const NAME = "spool-v1";

/** Passes a value that supports structured cloning to the next process. A failure is logged, and costs only that value. */
export class SpoolFile<T> {
  readonly #directory: string;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #writes = pLimit(1);
  #mayExist = false;
  #isFailing = false;

  /** @param directory Empty to save nothing. */
  constructor(directory: string, logger: Logger) {
    this.#directory = directory;
    this.#path = join(directory, NAME);
    this.#logger = logger;
  }

  /** Returns the previous process's value, if there is one. */
  take(): T | undefined {
    if (this.#directory === "") return undefined;
    try {
      const bytes = readFileSync(this.#path);
      // Removing the file first ensures that no flow counts twice.
      rmSync(this.#path);
      if (bytes.readUInt32BE(0) !== crc32(bytes.subarray(4))) throw new Error("checksum mismatch");
      return deserialize(bytes.subarray(4)) as T;
    } catch (error) {
      if (!hasCode(error, "ENOENT")) this.#logger.warn("Failed to restore the flow spool", { path: this.#path, error });
      return undefined;
    }
  }

  /** Never rejects, and stays pending while the disk is stalled. */
  save(value: T): Promise<void> {
    if (this.#directory === "") return Promise.resolve();
    this.#mayExist = true;
    const checksum = Buffer.alloc(4);
    const body = serialize(value);
    checksum.writeUInt32BE(crc32(body));
    return this.#write(async () => {
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      await replaceFile(this.#path, Buffer.concat([checksum, body]), { mode: 0o600, temporary: `${this.#path}.tmp` });
    });
  }

  /** Removes the saved value. Never rejects. */
  async remove(): Promise<void> {
    if (!this.#mayExist) return;
    this.#mayExist = false;
    await this.#write(() => rm(this.#path, { force: true }));
  }

  async #write(change: () => Promise<void>): Promise<void> {
    try {
      await this.#writes(change);
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#logger.warn("Failed to save the flow spool", { path: this.#path, error });
      this.#isFailing = true;
    }
  }
}
