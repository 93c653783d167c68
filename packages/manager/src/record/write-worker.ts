/** The thread that writes the flow record. */
import workerpool from "workerpool";
import type { Location } from "./database.ts";
import { type Batch, type Upload, Writer } from "./writer.ts";

let writer: Writer | undefined;

workerpool.worker({
  commit: (location: Location, batch: Omit<Batch, "uploads">, uploads: readonly string[]) =>
    (writer ??= new Writer(location)).commit({ ...batch, uploads: uploads.map((json) => JSON.parse(json) as Upload) }),
  cleanUp: (location: Location, nowMs: number) => (writer ??= new Writer(location)).cleanUp(nowMs),
  close: () => writer?.close(),
});
