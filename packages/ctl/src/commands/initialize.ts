import { randomUUID } from "node:crypto";
import { systemClock } from "@bulrush/base";
import {
  CLUSTER_INFORMATION_ID,
  clusterInformationSpec,
  ensureInitialized,
  findLegacyData,
  legacyDataError,
} from "@bulrush/datastore";
import type { Command } from "../cli/command.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { withWriter } from "../store/with-writer.ts";

export const initialize: Command = {
  usage: ["initialize [--install-crds] [--cluster-type TYPE] [--calico-version VERSION]"],
  description: [
    "Create the `default` ClusterInformation and the `default`, `kube-admin` and `kube-baseline` tiers if they do not exist. Typha does this at startup if it has write access (TYPHA_INITIALIZEDATASTORE). Use this command when Typha is read-only.",
    DATASTORE_HELP,
  ],
  options: [
    {
      name: "install-crds",
      doc: "First create missing CRDs and upgrade those that Bulrush created. Other CRDs are never changed.",
    },
    { name: "cluster-type", value: "TYPE", doc: "Comma-separated cluster types to add, such as k8s,bgp." },
    { name: "calico-version", value: "VERSION", doc: "Calico version to record. Default: unchanged." },
  ],
  examples: [
    { description: "Initialize a new cluster (requires administrator permissions)", command: "bulrushctl initialize" },
  ],
  async run(args, io) {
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
      await io.out.write(`The datastore is initialized, cluster ${spec.clusterGUID ?? ""}, ${state}\n`);
    });
    return 0;
  },
};
