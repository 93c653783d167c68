import assert from "node:assert/strict";
import { test } from "node:test";
import { kubernetesConfigFromEnvironment } from "./kubernetes-config.ts";

test("kubernetesConfigFromEnvironment() reads every variable and prefers the CALICO_ prefix", () => {
  assert.deepEqual(
    kubernetesConfigFromEnvironment({
      KUBECONFIG: "/a:/b:",
      CALICO_K8S_API_ENDPOINT: "https://calico",
      K8S_API_ENDPOINT: "https://bare",
      K8S_KEY_FILE: "/k",
      K8S_CERT_FILE: "/c",
      CALICO_K8S_CA_FILE: "/ca",
      K8S_INSECURE_SKIP_TLS_VERIFY: "true",
      K8S_CURRENT_CONTEXT: "x",
      K8S_CLIENT_QPS: "20.5",
      K8S_CLIENT_BURST: "0",
      CALICO_API_GROUP: "projectcalico.org/v3",
      USE_POD_CIDR: "true",
      FELIX_INTERFACEPREFIX: "eni",
      HOME: "/root",
      KUBERNETES_SERVICE_HOST: "10.96.0.1",
      KUBERNETES_SERVICE_PORT: "6443",
    }),
    {
      type: "kubernetes",
      usePodCIDR: true,
      kubeconfig: ["/a", "/b"],
      home: "/root",
      inCluster: { host: "10.96.0.1", port: "6443" },
      server: "https://calico",
      keyFile: "/k",
      certFile: "/c",
      caFile: "/ca",
      insecureSkipTlsVerify: true,
      context: "x",
      qps: 20.5,
      apiGroup: "projectcalico.org/v3",
      interfacePrefix: "eni",
    },
  );
  assert.deepEqual(kubernetesConfigFromEnvironment({}), { type: "kubernetes", usePodCIDR: false });
});

for (const [env, message] of [
  [{ K8S_API_ENDPOINT: "nowhere" }, /K8S_API_ENDPOINT is "nowhere"/],
  [{ K8S_CLIENT_QPS: "-1" }, /K8S_CLIENT_QPS is "-1"/],
  [{ K8S_CLIENT_BURST: "many" }, /K8S_CLIENT_BURST is "many"/],
  [{ CALICO_API_GROUP: "v3" }, /CALICO_API_GROUP is "v3"/],
] as const) {
  test(`kubernetesConfigFromEnvironment() rejects ${JSON.stringify(env)}`, () => {
    assert.throws(() => kubernetesConfigFromEnvironment(env), { code: "DATASTORE_BAD_CONFIG", message });
  });
}
