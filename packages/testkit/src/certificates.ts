import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tempDirectory } from "./files.ts";

const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

/** A certificate, its key and its issuer's certificate, as PEM and as files that last until the process exits. */
export interface Identity {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface IdentityOptions {
  readonly commonName?: string;
  /** The certificate subject's organization. Defaults to "bulrush". */
  readonly organization?: string;
  /** Subject alternative names. */
  readonly uri?: string;
  readonly ips?: readonly string[];
  readonly dnsNames?: readonly string[];
  /** Issue a certificate that expired yesterday. By default, it expires tomorrow. */
  readonly isExpired?: boolean;
}

/** Issues ECDSA P-256 certificates for servers and clients, using the openssl command. */
export class CertificateAuthority {
  readonly directory: string = tempDirectory();
  readonly caFile: string = join(this.directory, "ca.pem");
  readonly ca: Buffer;
  readonly #days: number;
  #serial = 0;

  /** @param days The lifetime of the certificates that it issues. Its own certificate lasts one day longer. */
  constructor(name = "Bulrush test CA", days = 1) {
    this.#days = days;
    this.#openssl(
      "req",
      "-x509",
      ...NEW_KEY,
      "-days",
      String(days + 1),
      "-subj",
      `/CN=${name}`,
      "-keyout",
      "ca.key",
      "-out",
      "ca.pem",
    );
    this.ca = readFileSync(this.caFile);
  }

  issue(options: IdentityOptions): Identity {
    const { commonName, organization = "bulrush", uri, ips = [], dnsNames = [], isExpired = false } = options;
    const serial = String(++this.#serial);
    const keyFile = join(this.directory, `leaf-${serial}.key`);
    const certFile = join(this.directory, `leaf-${serial}.pem`);
    const subject = `/O=${organization}${commonName === undefined ? "" : `/CN=${commonName}`}`;
    this.#openssl("req", ...NEW_KEY, "-subj", subject, "-keyout", keyFile, "-out", "request");

    const names = [...ips.map((ip) => `IP:${ip}`), ...dnsNames.map((name) => `DNS:${name}`)];
    if (uri !== undefined) names.push(`URI:${uri}`);
    const extensions = ["basicConstraints=CA:FALSE", "extendedKeyUsage=serverAuth,clientAuth"];
    if (names.length > 0) extensions.push(`subjectAltName=${names.join(",")}`);
    writeFileSync(join(this.directory, "extensions"), extensions.join("\n"));
    const issuer = [
      "-CA",
      "ca.pem",
      "-CAkey",
      "ca.key",
      "-set_serial",
      serial,
      "-days",
      isExpired ? "-1" : String(this.#days),
    ];
    this.#openssl("x509", "-req", "-in", "request", ...issuer, "-extfile", "extensions", "-out", certFile);

    const { ca, caFile } = this;
    return { ca, cert: readFileSync(certFile), key: readFileSync(keyFile), caFile, certFile, keyFile };
  }

  #openssl(...args: readonly string[]): void {
    execFileSync("openssl", args, { cwd: this.directory, stdio: "pipe" });
  }
}
