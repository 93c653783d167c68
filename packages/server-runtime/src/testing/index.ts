import { decodeJwt, exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { KubeError, type KubeFetch } from "@bulrush/kube";
import type { UserInfo } from "../access-reviewer.ts";

/** The `spec` of a SubjectAccessReview. */
export interface AccessSpec extends Omit<UserInfo, "username"> {
  readonly user: string;
  readonly resourceAttributes: Readonly<Record<string, string>>;
}

/** The audience of the tokens that the API server itself accepts. */
export const API_AUDIENCE = "https://kubernetes.default.svc";
const [KEYS, OTHER_KEYS] = [await generateKeyPair("ES256"), await generateKeyPair("ES256")];

/** The parts of an API server that authenticate and authorize: its signing keys, and both kinds of review. */
export class FakeCluster {
  /** Answers each SubjectAccessReview. */
  allows: (spec: AccessSpec) => boolean = () => false;
  /** Every review waits for this, and fails if it rejects. */
  gate: (signal: AbortSignal | undefined) => Promise<void> = async () => {};
  /** False behaves like an API server whose issuer is no HTTPS URL. */
  publishesKeys = true;
  /** The reviews that were requested, in order. */
  readonly reviews: { readonly kind: string; readonly skipRateLimit: boolean | undefined }[] = [];
  /** The tokens that a TokenReview accepts. Delete one to revoke it. */
  readonly tokens: Set<string> = new Set();

  /** Returns a token that is valid until 2100, unless `claims` has another `exp`. */
  async issue(sub: string, aud: string, claims: JWTPayload = {}): Promise<string> {
    const token = await sign({ sub, aud, ...claims }, KEYS.privateKey);
    this.tokens.add(token);
    return token;
  }

  /** Like {@link issue}, but signs with a key that is not the cluster's. */
  forge(sub: string, aud: string, claims: JWTPayload = {}): Promise<string> {
    return sign({ sub, aud, ...claims }, OTHER_KEYS.privateKey);
  }

  readonly fetch: KubeFetch = async ({ path, body, signal, skipRateLimit }) => {
    if (path === "/openid/v1/jwks") {
      if (this.publishesKeys) return { keys: [await exportJWK(KEYS.publicKey)] };
      throw new KubeError("KUBE_NOT_FOUND", `Get ${path}`, "HTTP 404", { data: { status: 404 } });
    }
    if (typeof body !== "string") return {};
    const { kind, spec } = JSON.parse(body) as { kind: string; spec: unknown };
    this.reviews.push({ kind, skipRateLimit });
    await this.gate(signal);
    if (kind === "SubjectAccessReview") return { status: this.allows(spec as AccessSpec) ? { allowed: true } : {} };
    const { token, audiences } = spec as { token: string; audiences: readonly string[] };
    const claims = this.tokens.has(token) ? decodeJwt(token) : undefined;
    // An API server returns an empty user with a refusal.
    if (claims?.aud !== (audiences[0] ?? API_AUDIENCE) || Number(claims.exp) * 1000 < Date.now())
      return { status: { user: {} } };
    const node = (claims["kubernetes.io"] as { node?: { name: string } } | undefined)?.node?.name;
    const extra = node === undefined ? {} : { "authentication.kubernetes.io/node-name": [node] };
    return { status: { authenticated: true, audiences: [claims.aud], user: { username: claims.sub, extra } } };
  };

  /** Holds all reviews until they are aborted, or until the result is called. */
  stall(): () => void {
    const released = Promise.withResolvers<void>();
    this.gate = (signal) =>
      new Promise((resolve, reject) => {
        signal?.throwIfAborted();
        signal?.addEventListener("abort", () => reject(signal.reason as Error));
        void released.promise.then(resolve);
      });
    return released.resolve;
  }
}

function sign(claims: JWTPayload, key: typeof KEYS.privateKey): Promise<string> {
  return new SignJWT({ exp: Date.UTC(2100, 0) / 1000, ...claims }).setProtectedHeader({ alg: "ES256" }).sign(key);
}

export { datastoreConfig } from "../datastore-settings.ts";
