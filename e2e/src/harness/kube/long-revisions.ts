/** Test datastores start at a revision of 19 digits, as GKE's have, so that any rounding of one fails a test. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const FIRST_REVISION = 1_750_000_000_000_000_000n;
/** The keys in etcd's bbolt file under which it records its last compaction. Each precedes 8 bytes and "_". */
const COMPACTION_KEYS = ["scheduledCompactRev", "finishedCompactRev"];

/** Controls an etcd that has no data yet, and is running. */
interface EtcdControl {
  readonly dataDirectory: string;
  readonly etcdctl: (...args: string[]) => Promise<unknown>;
  readonly stop: () => Promise<unknown>;
  readonly start: () => Promise<unknown>;
}

/**
 * Does what `etcdutl snapshot restore --bump-revision` does: etcd never starts below its last compaction, so this
 * raises the revision of that compaction.
 */
export async function raiseRevision({ dataDirectory, etcdctl, stop, start }: EtcdControl): Promise<void> {
  await etcdctl("put", "/first", "");
  await etcdctl("del", "/first");
  await etcdctl("compact", "--physical", "3");
  await stop();
  const file = join(dataDirectory, "member/snap/db");
  const database = readFileSync(file);
  for (const key of COMPACTION_KEYS)
    for (let at = database.indexOf(key); at >= 0; at = database.indexOf(key, at + 1))
      database.writeBigUInt64BE(FIRST_REVISION, at + key.length);
  writeFileSync(file, database);
  await start();
}
