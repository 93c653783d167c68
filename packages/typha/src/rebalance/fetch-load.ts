import { X509Certificate } from "node:crypto";
import { request as httpRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import * as v from "valibot";
import { checkIdentity, identityOf } from "@bulrush/proto";
import { ROUTES, type ServerLoad } from "@bulrush/proto/admin";
import { readTlsMaterial, type SyncTlsSettings } from "../server/tls-material.ts";
import type { Reserve } from "./balancer.ts";

const MAX_RESPONSE_BYTES = 4096;
const LOAD_BODY = v.pipe(v.string(), v.parseJson(), ROUTES.load.schema.response[200]);

/**
 * Fetches `/v1/load` from the replica at `address` (`host:port` of its sync port), and reserves a connection slot if
 * `reserve` is set. With TLS, both replicas present their server certificates, which must chain to the CA and have the
 * same identity. Rejects if the request fails or the response is invalid.
 */
export async function fetchLoad(
  address: string,
  reserve: Reserve,
  tls: SyncTlsSettings | undefined,
  signal: AbortSignal,
): Promise<ServerLoad> {
  const path = reserve === undefined ? ROUTES.load.url : `${ROUTES.load.url}?reserve=${reserve}`;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request =
      tls === undefined
        ? httpRequest(`http://${address}${path}`, { agent: false, signal })
        : httpsRequest(`https://${address}${path}`, { agent: false, signal, ...tlsOptions(tls) });
    request.on("response", resolve);
    request.on("error", reject);
    request.end();
  });
  let text = "";
  response.setEncoding("utf8");
  for await (const chunk of response as AsyncIterable<string>) {
    text += chunk;
    if (text.length > MAX_RESPONSE_BYTES)
      throw new Error(`The load report from replica ${address} exceeds ${MAX_RESPONSE_BYTES} bytes`);
  }
  if (response.statusCode !== 200)
    throw new Error(`The request for the load report of replica ${address} failed with HTTP ${response.statusCode}`);
  const load = v.safeParse(LOAD_BODY, text);
  if (!load.success) throw new Error(`Invalid load report from replica ${address}: ${load.issues[0].message}`);
  return load.output;
}

function tlsOptions(settings: SyncTlsSettings): Parameters<typeof httpsRequest>[1] & object {
  const { key, cert, ca, replicaRule } = readTlsMaterial(settings);
  return {
    key,
    cert,
    ca,
    minVersion: "TLSv1.2",
    // Node.js calls this after verifying the chain. Replicas are matched by certificate identity, not by host name.
    checkServerIdentity: (_host, certificate) => {
      if (replicaRule === undefined)
        return new Error("Cannot verify other replicas: the server certificate has no common name or URI SAN");
      const problem = checkIdentity(identityOf(new X509Certificate(certificate.raw)), replicaRule);
      return problem === undefined ? undefined : new Error(problem);
    },
  };
}
