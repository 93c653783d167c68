/** A thread that answers queries of the flow record. */
import workerpool from "workerpool";
import { chunks } from "./chunks.ts";
import { type Database, type Location, openDatabase } from "./database.ts";
import { type ReadRequest, readRecord } from "./read-record.ts";

let postgres: Database | undefined;

workerpool.worker({
  /** Returns the flows in pages of JSON, so that the main thread can parse them between other work. */
  async run(location: Location, request: ReadRequest) {
    // A file is opened for each query, because the writer replaces a corrupt one.
    const db = postgres ?? (await openDatabase(location, "reader"));
    if (location.url !== "") postgres = db;
    try {
      const { flows, ...rest } = await readRecord(db, request);
      return { ...rest, pages: Array.from(chunks(flows), (page) => JSON.stringify(page)) };
    } finally {
      if (db !== postgres) await db.destroy();
    }
  },
});
