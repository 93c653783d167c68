import { connect as connectTCP, isIP } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import type { X509Certificate } from "node:crypto";
import { type Clock, messageOf } from "@bulrush/base";
import { checkIdentity, identityOf, type IdentityRule, type ServerMessage } from "@bulrush/proto";
import { calicoTyphaError, isCalicoTypha } from "../calico-typha.ts";
import { Connection } from "../connection.ts";
import { SyncClientError } from "../errors.ts";
import { formatServerAddress, type ServerAddress } from "../server-address.ts";
import type { TLSMaterial } from "../tls.ts";
import { isHangUp, serverRule } from "../tls-check.ts";
import { checkValidity, subjectOf, checkKeyUsage, type TLSFinding } from "./inspect-files.ts";

/** The server address, client credentials and timeouts for {@link inspectServer}. */
export interface InspectOptions {
  readonly address: ServerAddress;
  readonly tls: TLSMaterial;
  readonly clock: Clock;
  /** The timeout for each connection step. Defaults to 10 s. */
  readonly timeoutMs?: number;
  /**
   * How long to wait for a rejection before assuming that the server accepted the client certificate. Defaults to 1 s.
   */
  readonly silenceMs?: number;
}

/**
 * Connects to a server, checks its certificate, and checks that it accepts the client certificate. Does not start a
 * sync stream. Reports failures as findings and never rejects.
 */
export async function inspectServer(options: InspectOptions): Promise<readonly TLSFinding[]> {
  const { address, tls, clock } = options;
  const serverAddress = formatServerAddress(address);
  let handshake: HandshakeResult;
  try {
    handshake = await fetchCertificate(options);
  } catch (error) {
    if (isHangUp(error) && (await isCalicoTypha(connectTCP(address.port, address.host), clock)))
      return [protocolFinding(calicoTyphaError(serverAddress))];
    return [{ side: "server", rule: "TLS handshake", ok: false, detail: `${serverAddress}: ${messageOf(error)}` }];
  }
  const { certificate, problem } = handshake;
  const findings: TLSFinding[] = [
    { side: "server", rule: "TLS handshake", ok: true, detail: `${serverAddress} presented ${subjectOf(certificate)}` },
    checkValidity("server", "certificate", certificate, clock.nowMs()),
    checkKeyUsage("server", certificate),
    {
      side: "server",
      rule: "certificate chains to the trusted CA",
      ok: problem === undefined,
      detail: problem ?? `issued by ${certificate.issuer.replaceAll("\n", ", ")}`,
    },
    identityFinding(certificate, serverRule(tls)),
  ];
  if (findings.every(({ ok }) => ok)) findings.push(await checkClientAccepted(options));
  return findings;
}

/** Checks that a certificate has the common name or URI SAN that the client requires. */
function identityFinding(certificate: X509Certificate, rule: IdentityRule): TLSFinding {
  const identity = identityOf(certificate);
  const problem = checkIdentity(identity, rule);
  const names = [...(identity.commonName === undefined ? [] : [identity.commonName]), ...identity.uris];
  return {
    side: "server",
    rule: "certificate has the required identity",
    ok: problem === undefined,
    detail: problem ?? names.join(", "),
  };
}

function protocolFinding({ code, message }: SyncClientError): TLSFinding {
  return { side: "server", rule: "server speaks Bulrush's sync protocol", ok: false, detail: `${code}: ${message}` };
}

interface HandshakeResult {
  readonly certificate: X509Certificate;
  /** OpenSSL's chain verification error, if any. */
  readonly problem: string | undefined;
}

/** Performs a TLS handshake that accepts any server certificate, so that an invalid certificate can be inspected. */
function fetchCertificate({ address, tls, clock, timeoutMs = 10_000 }: InspectOptions): Promise<HandshakeResult> {
  return new Promise((resolve, reject) => {
    const { host, port } = address;
    const servername = isIP(host) === 0 ? host : "";
    const { ca, cert, key } = tls;
    const socket: TLSSocket = connect({
      ca,
      cert,
      key,
      host,
      port,
      servername,
      minVersion: "TLSv1.2",
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    const cancel = clock.after(timeoutMs, () => socket.destroy(new Error(`timed out after ${timeoutMs / 1000} s`)));
    socket.on("error", (error) => {
      cancel();
      reject(error);
    });
    socket.on("secureConnect", () => {
      cancel();
      const certificate = socket.getPeerX509Certificate();
      const problem = socket.authorized ? undefined : String(socket.authorizationError);
      socket.destroy();
      if (certificate === undefined) reject(new Error("the server presented no certificate"));
      else resolve({ certificate, problem });
    });
  });
}

/**
 * Checks that the server accepts the client certificate by waiting briefly for a rejection. A completed handshake is
 * not proof, because a TLS 1.3 server verifies the certificate afterward.
 */
function checkClientAccepted(options: InspectOptions): Promise<TLSFinding> {
  const { address, tls, clock, timeoutMs = 10_000, silenceMs = 1000 } = options;
  return new Promise((resolve) => {
    const end = (ok: boolean, detail: string): void => {
      cancel();
      connection.close();
      resolve({ side: "client", rule: "server accepts the client certificate", ok, detail });
    };
    let cancel = (): void => undefined;
    const connection: Connection = new Connection({
      address,
      tls,
      clock,
      dialTimeoutMs: timeoutMs,
      readTimeoutMs: timeoutMs,
      writeTimeoutMs: timeoutMs,
      onOpen: () => {
        cancel = clock.after(silenceMs, () => end(true, formatServerAddress(address)));
      },
      onMessage: (message) => end(...verdictOf(message)),
      onLost(error) {
        if (!(error instanceof SyncClientError)) end(false, error.message);
        else if (error.code === "SYNC_CLIENT_CALICO_TYPHA") resolve(protocolFinding(error));
        else end(false, `${error.code}: ${error.message}`);
      },
    });
  });
}

function verdictOf(message: ServerMessage): readonly [boolean, string] {
  if (message.type !== "reject") return [true, message.type];
  // The server checks the client's identity first, so a rejection for another reason means that it accepted the client
  // certificate.
  if (message.code !== "identity")
    return [true, `certificate accepted, but the connection was rejected: ${message.reason}`];
  return [false, message.reason];
}
