import { randomUUID } from "node:crypto";
import { printable, systemClock } from "@bulrush/base";
import { CLUSTER_INFORMATION_ID, specOfClusterInformation, ensureInitialized } from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import { parseChoice } from "../cli/option-values.ts";
import { usageError } from "../errors.ts";
import { convertLegacyData } from "../install/convert-legacy.ts";
import { releaseReplicas } from "../install/release-replicas.ts";
import type { SecretGroup, SecretOptions } from "../install/secrets.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { withWriter } from "../store/with-writer.ts";

const SECRET_GROUPS: readonly SecretGroup[] = [
  "certificates",
  "webhook-certificate",
  "webhook-token",
  "manager-certificate",
  "manager-webhook-certificate",
  "manager-webhook-token",
];
const CLAIM_MODES = ["create", "update"] as const;

export const initialize: Command = {
  usage: [
    "initialize [--preflight] [--install-crds] [--generate SECRETS] [--claim MODE] [--cluster-type TYPE] [--calico-version VERSION]",
    "initialize --register --generate SECRETS",
    "initialize --release-replicas",
    "initialize --free-nodes",
  ],
  description: [
    "Create the `default` ClusterInformation and the `default`, `kube-admin` and `kube-baseline` tiers if they do not exist. Typha does this at startup if it has write access (TYPHA_INITIALIZEDATASTORE). Use this command when Typha is read-only.",
    "On Kubernetes, first convert the global Felix and BGP settings of Calico before 3.0. No field is overwritten and nothing is deleted.",
    DATASTORE_HELP,
  ],
  options: [
    {
      name: "preflight",
      doc: "If the datastore is new, first check the distribution, CNI plugin and other enforcers. Change nothing if every node has an unsupported CNI plugin.",
    },
    {
      name: "install-crds",
      doc: "First create missing CRDs and upgrade those that Bulrush created. Other CRDs are never changed.",
    },
    {
      name: "generate",
      value: "SECRETS",
      doc: `Create these Secrets of the chart unless they are usable: ${SECRET_GROUPS.join(", ")}. Repeatable.`,
      choices: SECRET_GROUPS,
    },
    {
      name: "claim",
      value: "MODE",
      doc: "create: create the manager's PersistentVolumeClaim if it is missing. update: also enlarge an existing one, and fail if it has another class.",
      choices: CLAIM_MODES,
    },
    { name: "storage-class", value: "NAME", doc: "StorageClass of the claim. Default: the cluster's default." },
    { name: "storage-size", value: "QUANTITY", doc: "Size of the claim. Default: 10Gi, or its current size." },
    {
      name: "register",
      doc: "Only add the generated Secrets to the webhook's registration, let an uninstall delete them, and remove the old CA after a rotation.",
    },
    {
      name: "release-replicas",
      doc: "Only remove the field owners of Typha's replica count, so that an apply neither resets it nor conflicts.",
    },
    {
      name: "free-nodes",
      doc: "Only remove the startup taints that Typha added, unless its webhook is still registered.",
    },
    { name: "namespace", value: "NAME", doc: "Namespace of the Secrets, the claim and Typha. Default: kube-system." },
    { name: "typha-cn", value: "NAME", doc: "Common name of Typha's certificate. Default: typha-server." },
    { name: "node-cn", value: "NAME", doc: "Common name of the agents' certificate. Default: typha-client." },
    { name: "cluster-type", value: "TYPE", doc: "Comma-separated cluster types to add, such as k8s,bgp." },
    { name: "calico-version", value: "VERSION", doc: "Calico version to record. Default: unchanged." },
  ],
  examples: [
    { description: "Initialize a new cluster (requires administrator permissions)", command: "bulrushctl initialize" },
  ],
  async run(args, io) {
    const secrets = secretsOf(args);
    if (args.has("release-replicas")) {
      await releaseReplicas(io, secrets.namespace);
      return 0;
    }
    if (args.has("free-nodes")) {
      await (await import("../install/free-nodes.ts")).freeNodes(io);
      return 0;
    }
    // Imported on demand because the Kubernetes client library is slow to load.
    if (args.has("register")) {
      await (await import("../install/secrets.ts")).registerSecrets(io, secrets);
      return 0;
    }
    if (args.has("preflight")) await (await import("../preflight/first-install.ts")).checkFirstInstall(io);
    const claimMode = args.get("claim");
    if (claimMode !== undefined) {
      const { ensureClaim } = await import("../install/claim.ts");
      await ensureClaim(io, {
        namespace: secrets.namespace,
        mode: parseChoice("claim", claimMode, CLAIM_MODES),
        className: args.get("storage-class"),
        size: args.get("storage-size"),
      });
    }
    if (args.has("install-crds")) await (await import("../install/install-crds.ts")).installCrds(io);
    if (secrets.groups.length > 0) await (await import("../install/secrets.ts")).generateSecrets(io, secrets);
    await withWriter(io, async (writer, signal) => {
      for await (const line of convertLegacyData(writer, signal)) await io.out.write(`${printable(line)}\n`);
      await ensureInitialized(writer, {
        version: args.get("calico-version") ?? "",
        clusterType: args.get("cluster-type") ?? "",
        clock: systemClock({ keepAlive: true }),
        signal,
        newGuid: () => randomUUID().replaceAll("-", ""),
      });
      const spec = specOfClusterInformation((await writer.get(CLUSTER_INFORMATION_ID, signal))?.resource);
      const state = spec.datastoreReady === true ? "ready" : "locked (datastoreReady is false)";
      await io.out.write(`The datastore is initialized, cluster ${printable(spec.clusterGUID ?? "")}, ${state}\n`);
    });
    return 0;
  },
};

function secretsOf(args: Arguments): SecretOptions {
  const groups = args.all("generate").map((name) => parseChoice("generate", name, SECRET_GROUPS));
  if (args.has("register") && groups.length === 0) throw usageError("--register requires --generate");
  return {
    groups,
    namespace: args.get("namespace") ?? "kube-system",
    typhaName: args.get("typha-cn") ?? "typha-server",
    nodeName: args.get("node-cn") ?? "typha-client",
  };
}
