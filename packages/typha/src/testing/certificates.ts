import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority, tempDirectory } from "@bulrush/testkit";

/** Long enough that no test clock reaches the expiry or its warning. */
const LIFETIME_DAYS = 3650;
const CLIENT = { commonName: "typha-client", uri: "spiffe://cluster/typha-client" };

let directory: string | undefined;

/** Issues all certificates at once, so that none is newer than a `ManualClock` that a test starts after the first. */
function issueAll(): string {
  const trusted = CertificateAuthority.intermediate("ca", LIFETIME_DAYS);
  const other = new CertificateAuthority("other-ca", LIFETIME_DAYS);
  const identities = {
    server: trusted.issue({ commonName: "typha-server", dnsNames: ["localhost"] }),
    "client-cn": trusted.issue({ commonName: CLIENT.commonName }),
    "client-uri": trusted.issue({ uri: CLIENT.uri }),
    "client-both": trusted.issue(CLIENT),
    "client-bad": trusted.issue({ commonName: "someone", uri: "spiffe://cluster/someone" }),
    "client-expired": trusted.issue({ commonName: CLIENT.commonName, isExpired: true }),
    "client-untrusted": other.issue(CLIENT),
  };
  const path = tempDirectory();
  writeFileSync(join(path, "ca.crt"), trusted.ca);
  writeFileSync(join(path, "other-ca.crt"), other.ca);
  for (const [name, { cert, key }] of Object.entries(identities)) {
    writeFileSync(join(path, `${name}.crt`), cert);
    writeFileSync(join(path, `${name}.key`), key);
  }
  return path;
}

/** Returns the path of a test certificate or key, such as `server.crt`. The first call generates all of them. */
export function certificateFile(name: string): string {
  directory ??= issueAll();
  return join(directory, name);
}
