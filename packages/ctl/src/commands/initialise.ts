import { randomUUID } from "node:crypto";
import { systemClock } from "@bulrush/base";
import {
  CLUSTER_INFORMATION_ID,
  clusterInformationSpec,
  ensureInitialized,
  findLegacyData,
  legacyDataError,
} from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { STORE_NOTE } from "../store/store-note.ts";
import { withWriter } from "../store/with-writer.ts";

/** bulrushctl initialise */
export const initialise: Command = {
  usage: ["initialise [--install-crds] [--cluster-type TYPE] [--calico-version VERSION]"],
  description: [
    "Creates the ClusterInformation `default` and the tiers `default`, `kube-admin` and `kube-baseline` where they are missing, and leaves what is there. Typha does the same by itself where it may (TYPHA_INITIALISEDATASTORE); this is for the cases where it may only read.",
    STORE_NOTE,
  ],
  options: [
    {
      name: "install-crds",
      doc: "First create missing CRDs and upgrade those that Bulrush created. Other CRDs are never changed.",
    },
    { name: "cluster-type", value: "TYPE", doc: "Added to the type of the cluster: k8s, bgp, ..., with commas." },
    { name: "calico-version", value: "VERSION", doc: "Set as the version of the cluster. Default: left as it is." },
  ],
  examples: [{ what: "a new cluster, with the rights of an administrator", line: "bulrushctl initialise" }],
  run: runInitialise,
};

async function runInitialise(args: Arguments, io: CommandIo): Promise<number> {
  // Imported on demand because the Kubernetes client library is slow to load.
  if (args.has("install-crds")) await (await import("../install/install-crds.ts")).installCrds(io);
  await withWriter(io, async (writer, signal) => {
    const legacy = await findLegacyData(writer, signal);
    if (legacy !== undefined) throw legacyDataError(legacy);
    await ensureInitialized(writer, {
      version: args.get("calico-version") ?? "",
      clusterType: args.get("cluster-type") ?? "",
      clock: systemClock({ keepAlive: true }),
      signal,
      newGuid: () => randomUUID().replaceAll("-", ""),
    });
    const spec = clusterInformationSpec((await writer.get(CLUSTER_INFORMATION_ID, signal))?.resource);
    const state = spec.datastoreReady === true ? "ready" : "locked (datastoreReady is false)";
    await io.out.write(`The datastore is initialised, cluster ${spec.clusterGUID ?? ""}, ${state}\n`);
  });
  return 0;
}
