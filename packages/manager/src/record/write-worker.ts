/** The thread that writes the flow record. */
import workerpool from "workerpool";
import type { Location } from "./storage/database.ts";
import type { Upload } from "./write/store-uploads.ts";
import { type Batch, Writer } from "./write/writer.ts";

let writer: Writer | undefined;

function writerFor(location: Location): Writer {
  writer ??= new Writer(location);
  return writer;
}

workerpool.worker({
  commit: (location: Location, batch: Omit<Batch, "uploads">, uploads: readonly string[]) =>
    writerFor(location).commit({ ...batch, uploads: uploads.map((json) => JSON.parse(json) as Upload) }),
  cleanUpStep: (location: Location, nowMs: number) => writerFor(location).cleanUpStep(nowMs),
  close: () => writer?.close(),
});
