/** The thread that writes the flow record. */
import workerpool from "workerpool";
import type { Location } from "./database.ts";
import { type Batch, Writer } from "./writer.ts";

let writer: Writer | undefined;

workerpool.worker({
  async commit(location: Location, batch: Batch, isExported: boolean) {
    const committed = await (writer ??= new Writer(location)).commit(batch);
    return isExported ? committed : { ...committed, flows: [], gaps: [] };
  },
  cleanUp: (location: Location, nowMs: number) => (writer ??= new Writer(location)).cleanUp(nowMs),
  close: () => writer?.close(),
});
