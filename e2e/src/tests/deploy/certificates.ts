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

/** Asserts that the agents trust the manager's certificate for uploads, and that no client of Typha does. */
export function assertSeparateManager(objects: readonly KubeObject[]): void {
  const certificate = new X509Certificate(keyPairOf(objects, "bulrush-manager-certs").cert);
  const isTrustedBy = (name: string): boolean =>
    certificate.verify(new X509Certificate(dataOf(find(objects, "ConfigMap", name))["caBundle"] ?? "").publicKey);
  assert.equal(certificate.subject, `CN=${envOf(containerOf(objects, "bulrush-agent"))["FELIX_MANAGERCN"] ?? ""}`);
  assert.deepEqual([isTrustedBy("bulrush-manager-ca"), isTrustedBy("typha-ca")], [true, false]);
}

/** Asserts that each webhook among `objects` has its own server's token, and trusts that server's certificate alone. */
export function assertUsableWebhook(objects: readonly KubeObject[], namespace: string): void {
  const servers = [
    { name: "calico-typha", verb: "validate", secrets: "typha-webhook" },
    { name: "bulrush-manager", verb: "advise", secrets: "bulrush-manager-webhook" },
  ];
  const webhooks = find(objects, "ValidatingWebhookConfiguration", "bulrush")["webhooks"] as V1ValidatingWebhook[];
  for (const { name, verb, secrets } of servers) {
    const certificate = new X509Certificate(keyPairOf(objects, `${secrets}-certs`).cert);
    const token = atob(dataOf(find(objects, "Secret", `${secrets}-token`))["token"] ?? "");
    assert.ok(certificate.checkHost(`${name}.${namespace}.svc`), name);
    assert.equal(webhookOf(objects, verb).clientConfig.service?.name, name);
    for (const webhook of webhooks) {
      const { caBundle = "", service } = webhook.clientConfig;
      const isTrusted = certificate.verify(new X509Certificate(atob(caBundle)).publicKey);
      const isOwn = service?.name === name;
      assert.equal(isTrusted, isOwn, `${webhook.name} trusts ${name}`);
      assert.equal(service?.path?.endsWith(token), isOwn, `${webhook.name} has the token of ${name}`);
      if (isOwn) assert.equal(service.path, `/${verb}/${token}`);
    }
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
