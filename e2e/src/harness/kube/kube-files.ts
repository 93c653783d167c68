import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { CertificateAuthority, Identity } from "@bulrush/testkit";

export const ADMIN_TOKEN = "admin-token";

/** The certificates, keys and token file of a kube-apiserver. */
export interface KubeFiles {
  readonly authority: CertificateAuthority;
  readonly server: Identity;
  /** A client certificate in the group system:masters. */
  readonly admin: Identity;
  readonly caPem: string;
  readonly serviceAccountKey: string;
  readonly serviceAccountPublicKey: string;
  readonly tokens: string;
}

export function writeKubeFiles(directory: string, ca: CertificateAuthority): KubeFiles {
  const server = ca.issue({
    commonName: "kube-apiserver",
    ips: ["127.0.0.1", "10.96.0.1"],
    dnsNames: ["localhost", "kubernetes.default.svc"],
  });
  const admin = ca.issue({ commonName: "admin", organization: "system:masters" });
  const { privateKey, publicKey } = generateKeyPairSync("rsa", {
    modulusLength: 2048,
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  });
  const files: KubeFiles = {
    authority: ca,
    server,
    admin,
    caPem: ca.ca.toString(),
    serviceAccountKey: join(directory, "sa.key"),
    serviceAccountPublicKey: join(directory, "sa.pub"),
    tokens: join(directory, "tokens.csv"),
  };
  writeFileSync(files.serviceAccountKey, privateKey, { mode: 0o600 });
  writeFileSync(files.serviceAccountPublicKey, publicKey);
  writeFileSync(files.tokens, `${ADMIN_TOKEN},admin,admin,"system:masters"\n`, { mode: 0o600 });
  return files;
}

/** Writes a kubeconfig with one context. The file is JSON, which YAML parsers also accept. */
export function writeKubeconfig(file: string, server: string, caPem: string, token: string): void {
  const config = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "lab",
    clusters: [
      { name: "lab", cluster: { server, "certificate-authority-data": Buffer.from(caPem).toString("base64") } },
    ],
    users: [{ name: "lab", user: { token } }],
    contexts: [{ name: "lab", context: { cluster: "lab", user: "lab" } }],
  };
  writeFileSync(file, `${JSON.stringify(config, null, 2)}\n`, { mode: 0o600 });
}
