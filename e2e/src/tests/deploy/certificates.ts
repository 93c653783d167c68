/** Checks certificates with OpenSSL's verification, through node:crypto. */
import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { V1ValidatingWebhook } from "@kubernetes/client-node";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { containerOf, dataOf, envOf, find } from "./chart.ts";

/** Asserts that Typha and the agent among `objects` accept each other's certificates. */
export function assertUsableCertificates(objects: readonly KubeObject[]): void {
  const [serverAuth, clientAuth] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
  const ca = new X509Certificate(dataOf(find(objects, "ConfigMap", "typha-ca"))["caBundle"] ?? "");
  for (const [name, commonName, usages] of [
    ["typha-certs", envOf(containerOf(objects, "bulrush-agent"))["FELIX_TYPHACN"], [serverAuth, clientAuth]],
    ["node-certs", envOf(containerOf(objects, "calico-typha"))["TYPHA_CLIENTCN"], [clientAuth]],
  ] as const) {
    const { cert, key } = keyPairOf(objects, name);
    const certificate = new X509Certificate(cert);
    assert.equal(certificate.subject, `CN=${commonName ?? ""}`);
    assert.ok(certificate.verify(ca.publicKey) && certificate.checkPrivateKey(createPrivateKey(key)), name);
    for (const usage of usages) assert.ok(certificate.keyUsage.includes(usage), `${name}: ${usage}`);
  }
}

/** Asserts that the registration among `objects` trusts the certificate for both webhooks, and has their token. */
export function assertUsableWebhook(objects: readonly KubeObject[], namespace: string): void {
  const certificate = new X509Certificate(keyPairOf(objects, "typha-webhook-certs").cert);
  const token = atob(dataOf(find(objects, "Secret", "typha-webhook-token"))["token"] ?? "");
  for (const [verb, name] of Object.entries({ validate: "calico-typha", advise: "bulrush-manager" })) {
    const { caBundle = "", service } = webhookOf(objects, verb).clientConfig;
    assert.ok(certificate.checkHost(`${name}.${namespace}.svc`), name);
    assert.ok(certificate.verify(new X509Certificate(atob(caBundle)).publicKey), name);
    assert.deepEqual([service?.name, service?.path], [name, `/${verb}/${token}`]);
  }
}

/** Returns a TLS Secret's certificate and key in PEM. */
export function keyPairOf(objects: readonly KubeObject[], secret: string): { cert: string; key: string } {
  const data = dataOf(find(objects, "Secret", secret));
  return { cert: atob(data["tls.crt"] ?? ""), key: atob(data["tls.key"] ?? "") };
}

export function webhookOf(objects: readonly KubeObject[], verb = "validate"): V1ValidatingWebhook {
  const { webhooks } = find(objects, "ValidatingWebhookConfiguration", "bulrush");
  return (webhooks as V1ValidatingWebhook[]).find(({ name }) => name === `${verb}.bulrush.io`) ?? assert.fail(verb);
}
