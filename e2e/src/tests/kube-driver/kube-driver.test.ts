import { join } from "node:path";
import { systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import { COMPLIANCE_SETUP, type ComplianceServer, driverCompliance } from "@bulrush/datastore/testing";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { ShippedRole } from "../../harness/kube/shipped-role.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const CRDS = join(REPOSITORY, "deploy/crds/crd.projectcalico.org");

/** Starts a real API server for the driver compliance suite, which runs with the chart's ClusterRole for Typha. */
async function start(): Promise<ComplianceServer> {
  // Disable the watch cache for Services so that an etcd compaction expires their revisions immediately.
  const server = await KubeServer.start({ uncached: ["services"] });
  const { admin } = server;
  await admin.installCrds(CRDS);
  const missing = `${COMPLIANCE_SETUP.missing.toLowerCase()}es.crd.projectcalico.org`;
  await admin.delete({
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: missing },
  });
  // The suite expects IPReservation to be forbidden. Typha's ClusterRole omits that kind because no syncer reads it.
  const kubeconfig = server.kubeconfigFor("reader", (await ShippedRole.install(admin)).token);
  const put = async (object: KubeObject): Promise<void> => {
    try {
      await admin.create(object);
    } catch (error) {
      if (!(error instanceof KubeResponseError && error.status === 409)) throw error;
      await admin.apply(object);
    }
  };
  return {
    open: () =>
      openDatastore({ type: "kubernetes", kubeconfig: [kubeconfig] }, { clock: systemClock({ keepAlive: true }) }),
    put,
    remove: async (object) => {
      await admin.delete(object);
    },
    compactServices: async () => {
      await server.etcd.compact();
    },
    stop: () => server.stop(),
  };
}

driverCompliance("a real kube-apiserver with Typha's ClusterRole", start, { skip: skipWithoutKube() });
