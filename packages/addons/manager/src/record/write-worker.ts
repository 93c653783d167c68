/** The thread that writes the flow record. */
import workerpool from "workerpool";
import type { DatabaseLocation } from "./storage/database.ts";
import type { Upload } from "./write/store-uploads.ts";
import { type WriteBatch, Writer } from "./write/writer.ts";

let writer: Writer | undefined;

function writerFor(location: DatabaseLocation): Writer {
  writer ??= new Writer(location);
  return writer;
}

workerpool.worker({
  migrateStep: (location: DatabaseLocation, nowMs: number) => writerFor(location).migrateStep(nowMs),
  commit: (location: DatabaseLocation, batch: Omit<WriteBatch, "uploads">, uploads: readonly string[]) =>
    writerFor(location).commit({ ...batch, uploads: uploads.map((json) => JSON.parse(json) as Upload) }),
  cleanUpStep: (location: DatabaseLocation, nowMs: number) => writerFor(location).cleanUpStep(nowMs),
  close: () => writer?.close(),
});
