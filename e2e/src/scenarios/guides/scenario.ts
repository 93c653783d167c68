/**
 * Pastes the marked blocks of each how-to guide into a shell, unchanged, and checks their documented output and their
 * effect. It supplies only what the page asks of the reader, such as $NODE. Policies are deleted after each page, and
 * chart values are kept.
 *
 * To add a page, write a function in this directory and list it here.
 */
import assert from "node:assert/strict";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { addNodes, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import type { Scenario } from "../scenario.ts";
import { backupAndRestore } from "./backup-and-restore.ts";
import { addExampleZone, createExamplePods } from "./fixture.ts";
import {
  checkBeforeInstall,
  checkTheFleet,
  viewFlows,
  installWithoutHelm,
  migrateFromCalico,
  monitor,
  podNetworking,
  scaleTypha,
  shadowMode,
  troubleshooting,
  uninstall,
} from "./operation-pages.ts";
import {
  changePolicy,
  clusterNetworkPolicy,
  confirmChanges,
  domainNames,
  nodePeers,
  policyStatus,
  protectNodes,
  revokeConnections,
} from "./policy-pages.ts";
import { Reader } from "./reader.ts";
import { rotateCertificates } from "./rotate-certificates.ts";

/** The pages and sections of docs/how-to, in the order of the run. Each follows those that need what it removes. */
const PAGES: Readonly<Record<string, (reader: Reader) => Promise<void>>> = {
  "check-the-fleet": checkTheFleet,
  "view-flows": viewFlows,
  "change-policy": changePolicy,
  "confirm-changes": confirmChanges,
  "cluster-network-policy": clusterNetworkPolicy,
  "node-peers": nodePeers,
  "protect-nodes": protectNodes,
  "domain-names": domainNames,
  troubleshooting,
  "migrate-from-calico": migrateFromCalico,
  "policy-status": policyStatus,
  "revoke-connections": revokeConnections,
  "backup-and-restore": backupAndRestore,
  "rotate-certificates": rotateCertificates,
  monitor,
  "pod-networking": podNetworking,
  "scale-typha": scaleTypha,
  uninstall,
  "install-without-helm": installWithoutHelm,
  "shadow-mode": shadowMode,
};

export const guides: Scenario = {
  name: "guides",
  summary: "The commands of the how-to guides on a real cluster, page by page, with their documented output and effect",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ only = Object.keys(PAGES), progress }) {
    for (const page of only)
      assert(Object.hasOwn(PAGES, page), `--only is '${page}', expected one of ${Object.keys(PAGES).join(", ")}`);
    const selected = Object.entries(PAGES).filter(([page]) => only.includes(page));
    await withCluster(async (cluster) => {
      await addExampleZone(cluster);
      await addNodes(cluster, "ptp", 2);
      await checkBeforeInstall(new Reader(cluster, "check-before-install"));
      await followGuide(cluster, "install", { flags: "--set agent.flowLogs=true" });
      await createExamplePods(cluster);
      await cluster.waitForDns();
      for (const [page, follow] of selected) {
        progress(`Page: ${page}`);
        const reader = new Reader(cluster, page);
        await follow(reader);
        await reader.deletePolicies();
      }
    });
    return { pages: selected.length };
  },
};
