import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import pLimit from "p-limit";
import { tryParseJson } from "@bulrush/base";
import { readOrEmpty, replaceFile } from "@bulrush/base/files";

/** Reads a JSON file from the state directory. Returns undefined if `directory` is "" or the file is unreadable. */
export function readJsonFile(directory: string, name: string): unknown {
  return directory === "" ? undefined : tryParseJson(readOrEmpty(join(directory, name)));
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
  const writes = pLimit(1);
  let latest = JSON.stringify(initial);
  let written = latest;
  const write = async (): Promise<void> => {
    const text = latest;
    if (text === written || directory === "") return;
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await replaceFile(join(directory, name), text, { mode: 0o600 });
    written = text;
  };
  return (value) => {
    latest = JSON.stringify(value);
    return writes(write).catch(onError);
  };
}
