import { parentPort, workerData } from "node:worker_threads";
import { readManifestFile } from "./read-file.ts";
import type { ReadRequest } from "./read-in-thread.ts";

/** The worker entry point for {@link readInThread}. Parses one file, posts the result and exits. */
const { absolute, file, maxBytes } = workerData as ReadRequest;
parentPort?.postMessage(await readManifestFile(absolute, file, maxBytes));
