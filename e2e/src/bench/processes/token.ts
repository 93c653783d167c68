import { type KeyObject, sign } from "node:crypto";

export const AGENT_ACCOUNT = "bulrush-agent";

/** Returns the token that an API server with this signing key gives to a pod on `node`, by default an agent. */
export function tokenOf(
  key: KeyObject,
  audience: string,
  node: string,
  account: string = AGENT_ACCOUNT,
  namespace = "kube-system",
): string {
  const claims = {
    sub: `system:serviceaccount:${namespace}:${account}`,
    aud: [audience],
    exp: Math.floor(Date.now() / 1000) + 86_400,
    "kubernetes.io": { node: { name: node } },
  };
  const signed = [{ alg: "RS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return [...signed, sign("sha256", Buffer.from(signed.join(".")), key).toString("base64url")].join(".");
}
