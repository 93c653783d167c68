import { systemClock } from "@bulrush/base";
import { type ComplianceServer, driverCompliance } from "../testing/driver-compliance.ts";
import { FakeApiServer } from "../testing/fake-api-server.ts";
import type { StoredObject } from "../testing/fake-objects.ts";
import { KubernetesDriver } from "./kubernetes-driver.ts";

const CRDS = "/apis/crd.projectcalico.org/v1";

async function start(): Promise<ComplianceServer> {
  const server = new FakeApiServer();
  server.served.delete(`${CRDS}/caliconodestatuses`);
  server.served.delete("/apis/policy.networking.k8s.io/v1alpha1/adminnetworkpolicies");
  server.forbidden.add(`${CRDS}/ipreservations`);
  await server.start();
  return {
    open: () =>
      KubernetesDriver.open(
        { type: "kubernetes", kubeconfigInline: server.kubeconfig() },
        { clock: systemClock({ keepAlive: true }) },
      ),
    put: (object: StoredObject) => Promise.resolve(void server.put(object)),
    remove: (object) => Promise.resolve(server.remove(object)),
    compactServices: () => Promise.resolve(server.objects.compact()),
    stop: () => server.stop(),
  };
}

driverCompliance("a fake server", start);
