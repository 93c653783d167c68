import assert from "node:assert/strict";
import { test } from "node:test";
import { Redactor } from "./redactor.ts";

const SECRET = "s3cr3t-Value";

const texts = [
  `-----BEGIN EC PRIVATE KEY-----\n${SECRET}\n-----END EC PRIVATE KEY-----`,
  `a truncated log: -----BEGIN PRIVATE KEY-----\\n${SECRET}`,
  `eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJ4In0.${SECRET}`,
  `Authorization: Bearer ${SECRET}`,
  `https://root:${SECRET}@etcd:2379`,
  `https://root:p@${SECRET}@etcd:2379`,
  `--etcd-password=${SECRET} --next`,
  `{"msg":"Loaded","apiKey":"two words ${SECRET}"}`,
  `{"msg":"{\\"token\\":\\"${SECRET}\\"}"}`,
  `password: ${SECRET}`,
];
for (const text of texts)
  test(`removes the credential from ${JSON.stringify(text)}`, () =>
    assert.ok(!new Redactor().text(text).includes(SECRET)));

const values: readonly [title: string, value: unknown][] = [
  ["a secret setting", { name: "ETCD_PASSWORD", value: SECRET }],
  ["an unknown variable", { name: "DD_SITE_ID", value: SECRET }],
  ["an inline key", { etcdKey: SECRET }],
  ["a proxy URL", { name: "K8S_API_ENDPOINT", value: `https://me:${SECRET}@proxy` }],
  ["an annotation", { annotations: { "vault.example.com/token": SECRET } }],
  ["the last applied configuration", { "kubectl.kubernetes.io/last-applied-configuration": `{"value":"${SECRET}"}` }],
  ["an argument", { args: ["--password", SECRET] }],
];
for (const [title, value] of values)
  test(`removes the credential from ${title}`, () =>
    assert.ok(!JSON.stringify(new Redactor().value({ items: [value] })).includes(SECRET)));

test("removes a setting's value from later text that does not name the setting", () => {
  const redactor = new Redactor();
  redactor.value({ name: "ETCD_PASSWORD", value: SECRET });
  assert.equal(redactor.text(`Login failed for ${SECRET}.`), "Login failed for [redacted].");
});

test("keeps settings, paths, references and messages", () => {
  const value = {
    env: [
      { name: "FELIX_LOGSEVERITYSCREEN", value: "INFO" },
      { name: "FELIX_TYPHATOKENFILE", value: "/etc/bulrush/token/token" },
      { name: "TYPHA_CLIENTURISAN", valueFrom: { secretKeyRef: { name: "node-certs", key: "uri-san" } } },
    ],
    secret: { secretName: "typha-certs" },
    message: "A bearer token is required",
  };
  assert.deepEqual(new Redactor().value(value), value);
});
