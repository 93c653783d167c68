/** The entry point of `ManifestThread`. Answers each request with the parsed file. */
import { parentPort } from "node:worker_threads";
import type { ManifestRequest } from "./manifest-thread.ts";
import { readManifestFile } from "./read-file.ts";

parentPort?.on("message", ({ absolute, file, maxBytes }: ManifestRequest) => {
  void readManifestFile(absolute, file, maxBytes).then((parsed) => parentPort?.postMessage(parsed));
});
