import { CertificateAuthority, type Identity } from "@bulrush/testkit";

let identity: Identity | undefined;

/** Returns the fake API server's certificate for 127.0.0.1, with its key and CA. The first call generates them. */
export function serverCertificate(): Identity {
  identity ??= new CertificateAuthority().issue({ commonName: "api", ips: ["127.0.0.1"], dnsNames: ["localhost"] });
  return identity;
}
