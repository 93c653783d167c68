import { readFileSync } from "node:fs";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { SerialQueue } from "../serial-queue.ts";
import { temporaryName } from "./state-files.ts";

/** Reads a JSON file from the state directory. Returns undefined if `directory` is "" or the file is unreadable. */
export function readJsonFile(directory: string, name: string): unknown {
  try {
    return directory === "" ? undefined : JSON.parse(readFileSync(join(directory, name), "utf8"));
  } catch {
    return undefined;
  }
}

/**
 * Returns a function that saves a value in the background, unless `directory` is "" or the file already has the value.
 * `initial` is the value that needs no write. The promise of a save never rejects.
 */
export function jsonFileWriter<T>(
  directory: string,
  name: string,
  initial: T,
  onError: (error: unknown) => void,
): (value: T) => Promise<void> {
  const writes = new SerialQueue();
  let latest = JSON.stringify(initial);
  let written = latest;
  const write = async (): Promise<void> => {
    const text = latest;
    if (text === written || directory === "") return;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    // Write to a temporary file first, so that a crash or a full disk cannot corrupt the previous version.
    const copy = join(directory, temporaryName(name));
    await writeFile(copy, text, { mode: 0o600, flush: true });
    await rename(copy, join(directory, name));
    written = text;
  };
  return (value) => {
    latest = JSON.stringify(value);
    return writes.run(write).catch(onError);
  };
}
