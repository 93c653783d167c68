import { randomUUID } from "node:crypto";
import { datastoreConfigFromEnvironment, findLegacyData, legacyDataError } from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { legacyNote } from "../migrate/legacy-note.ts";
import { abortMigration, migrate as migrateStores, type MigrationReport } from "../migrate/migration.ts";
import { storeName, storesOf } from "../migrate/store-spec.ts";
import { outputFormat, outputOption, printValue } from "../output/format.ts";
import { withWriterOf } from "../store/with-writer.ts";

const FORMATS = ["text", "json", "yaml"] as const;

/** Migration timeout of one day, because a large cluster has many IPAM resources to copy. */
const TIMEOUT_MS = 86_400_000;

export const migrate: Command = {
  usage: [
    "migrate --from STORE --to STORE [--merge] [--unlock-source] [-o FORMAT]",
    "migrate --from STORE --to STORE --abort",
    "migrate --from-v1",
  ],
  description: [
    "Copy all Calico resources, including IPAM data, from one datastore to another and verify the copy. Both datastores are locked during the migration (datastoreReady: false in ClusterInformation), and agents keep enforcing their current policy. Afterward the target is unlocked. The source stays locked to prevent further writes, unless --unlock-source is set.",
    "STORE is kubernetes, etcdv3 or file:DIRECTORY. Connection settings come from the environment or from a file of NAME=VALUE lines.",
    "The migration does not start if the target has resources other than the built-in tiers (see --merge), the source has invalid resources or malformed files, or the target cannot store some policies. After a failure, both datastores stay locked. Rerun the command to resume, or use --abort to unlock the source.",
    "If the target is Kubernetes, resources derived from pods, namespaces and Kubernetes policies are skipped, and nodes are renamed to their Kubernetes names.",
  ],
  options: [
    { name: "from", value: "STORE", doc: "Source datastore." },
    { name: "to", value: "STORE", doc: "Target datastore." },
    { name: "from-env", value: "FILE", doc: "Environment overrides for the source datastore." },
    { name: "to-env", value: "FILE", doc: "Environment overrides for the target datastore." },
    { name: "merge", doc: "Allow a non-empty target, replacing resources that exist in both datastores." },
    { name: "skip-unsupported", doc: "Skip policies that the target cannot store." },
    { name: "unlock-source", doc: "Unlock the source after the migration." },
    { name: "abort", doc: "Abort a failed migration and unlock the source." },
    { name: "from-v1", doc: "Check for v1 data (Calico before version 3) and print upgrade instructions." },
    outputOption(FORMATS, "text"),
  ],
  examples: [
    {
      description: "Migrate from etcd to Kubernetes",
      command: "ETCD_ENDPOINTS=http://etcd:2379 bulrushctl migrate --from etcdv3 --to kubernetes",
    },
    {
      description: "Migrate from etcd to a directory",
      command: "bulrushctl migrate --from etcdv3 --to file:/etc/bulrush/policies",
    },
  ],
  run: runMigrate,
};

async function runMigrate(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  if (args.has("from-v1")) {
    await io.err.write(`${await withWriterOf(datastoreConfigFromEnvironment(io.env), legacyNote)}\n`);
    return 1;
  }
  const { from, to } = storesOf(args, io);
  return withWriterOf(
    from,
    async (source, signal) => {
      if (args.has("abort")) {
        await abortMigration({ source, signal });
        await io.out.write(`${storeName(from)} is unlocked; copied resources remain in ${storeName(to)}\n`);
        return 0;
      }
      return withWriterOf(
        to,
        async (target) => {
          for (const writer of [source, target]) {
            const legacy = await findLegacyData(writer, signal);
            if (legacy !== undefined) throw legacyDataError(legacy);
          }
          const report = await migrateStores({
            source,
            target,
            sourceName: storeName(from),
            targetName: storeName(to),
            signal,
            merge: args.has("merge"),
            skipUnsupported: args.has("skip-unsupported"),
            unlockSource: args.has("unlock-source"),
            newId: randomUUID,
            nowMs: Date.now(),
            onProgress: async (line) => {
              await io.err.write(`${line}\n`);
              await io.err.flush();
            },
          });
          if (format === "text") await printReport(report, io);
          else await printValue(io.out, format, report);
          return 0;
        },
        TIMEOUT_MS,
      );
    },
    TIMEOUT_MS,
  );
}

async function printReport({ copied, unchanged, skipped, different }: MigrationReport, io: CommandIo): Promise<void> {
  const total = Object.values(copied).reduce((sum, count) => sum + count, 0);
  for (const { kind, count, reason } of skipped) await io.out.write(`skipped: ${count} ${kind} (${reason})\n`);
  for (const name of different) await io.out.write(`differs after copying: ${name}\n`);
  await io.out.write(`${total} resources copied, ${unchanged} already up to date\n`);
}
