/** The kubeconfigs, certificates and paths to the API server with which `kubectl-parity.test.ts` runs both clients. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createSecureServer } from "node:http2";
import { createServer as createHttpsServer, request } from "node:https";
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from "node:net";
import { dirname, join } from "node:path";
import { type Duplex, pipeline } from "node:stream";
import { createTlsContext } from "@bulrush/base/tls";
import { CertificateAuthority, type Identity, tempDirectory } from "@bulrush/testkit";
import type { KubeServer } from "../../harness/kube/kube-server.ts";

/** The users have no permissions, so the API server's refusal names the user that it saw. */
export const TOKENS = { alice: "alice-token", bob: "bob-token" };
/** Only the proxies know this name of the API server. */
const PRIVATE_NAME = "kubernetes.default.svc";
const EXEC_VERSION = "client.authentication.k8s.io/v1";
const NO_KEY_IDS = ["authorityKeyIdentifier=none", "subjectKeyIdentifier=none"];

export interface Setup {
  /** Fields that replace those of a working kubeconfig for alice. */
  readonly cluster?: object;
  readonly user?: object;
  readonly config?: object;
  readonly env?: Readonly<Record<string, string>>;
  /** A command that runs the client, whose own command line is its last argument. */
  readonly wrapper?: readonly string[];
}

export interface ClientCase {
  readonly name: string;
  readonly setUp: (rig: Rig) => Setup | Promise<Setup>;
  /** The user that the API server sees, or undefined if the client fails before that. */
  readonly user: string | undefined;
  /** Set if Bulrush has the other outcome: it is alice instead of failing, or the reverse. The guide lists `name`. */
  readonly differs?: true;
  /** What Bulrush must print. */
  readonly output?: RegExp;
}

type Handler = (incoming: IncomingMessage, response: ServerResponse) => void;

/** The files and servers of one case. */
export class Rig {
  readonly kube: KubeServer;
  readonly directory: string = tempDirectory();
  readonly #servers: Server[] = [];

  constructor(kube: KubeServer) {
    this.kube = kube;
  }

  write(name: string, content: string | Buffer): string {
    const file = join(this.directory, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, { mode: 0o700 });
    return file;
  }

  /** Forwards a request to the API server, with `token` instead of its own if one is given. */
  forward(incoming: IncomingMessage, response: ServerResponse, token?: string): void {
    const authorization = token === undefined ? incoming.headers.authorization : `Bearer ${token}`;
    const headers = { accept: incoming.headers.accept, ...(authorization && { authorization }) };
    const options = { headers, agent: false, secureContext: createTlsContext({ ca: this.kube.files.caPem }) };
    const path = incoming.url?.replace(/^\/k8s\/c-1/, "");
    const upstream = request(`${this.kube.url}${path}`, options, (answer) => {
      response.writeHead(answer.statusCode ?? 502, { "content-type": answer.headers["content-type"] ?? "" });
      answer.pipe(response);
    });
    upstream.on("error", () => response.destroy()).end();
  }

  /** Returns a cluster that trusts `ca`, and whose server is a TLS proxy that presents `identity`. */
  async front({ cert, key }: Pick<Identity, "cert" | "key">, ca: Buffer[], handler?: Handler): Promise<Setup> {
    const options = { cert, key, ciphers: "DEFAULT@SECLEVEL=1" };
    const port = await this.listen(createHttpsServer(options, handler ?? ((from, to) => this.forward(from, to))));
    const trust = ca.length === 0 ? "" : Buffer.concat(ca).toString("base64");
    return { cluster: { server: `https://127.0.0.1:${port}`, "certificate-authority-data": trust } };
  }

  /** Like {@link front}, with the API server's own certificate. */
  frontWith(handler: Handler): Promise<Setup> {
    return this.front(this.kube.files.server, [this.kube.files.server.ca], handler);
  }

  /** Returns the address of an HTTP proxy that tunnels to the API server, if the client sends these credentials. */
  async httpProxy(credentials?: string, proxy: Server = createHttpServer()): Promise<string> {
    proxy.on("connect", ({ headers, url }: IncomingMessage, socket: Duplex) => {
      if (!URL.canParse(`https://${url}`)) return void socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
      if (headers["proxy-authorization"] !== (credentials && `Basic ${btoa(credentials)}`))
        return void socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(socket, connect(this.kube.port, "127.0.0.1"), socket, () => {});
    });
    return `127.0.0.1:${await this.listen(proxy)}`;
  }

  /** Returns the address of a SOCKS5 proxy (RFC 1928) that connects every client to the API server. */
  async socksProxy(): Promise<string> {
    const proxy = createTcpServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => {
        socket.write(Buffer.of(5, 0));
        socket.once("data", () => {
          socket.write(Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0));
          pipeline(socket, connect(this.kube.port, "127.0.0.1"), socket, () => {});
        });
      });
    });
    return `127.0.0.1:${await this.listen(proxy)}`;
  }

  async listen(server: Server): Promise<number> {
    this.#servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Returns a wrapper that gives the client the ServiceAccount of a pod, with bob's token. */
  inPod(): Setup {
    this.write("run/secrets/kubernetes.io/serviceaccount/token", TOKENS.bob);
    this.write("run/secrets/kubernetes.io/serviceaccount/ca.crt", this.kube.files.caPem);
    const script = `mount --bind ${this.directory}/run /run && eval "$0"`;
    const env = { KUBERNETES_SERVICE_HOST: "127.0.0.1", KUBERNETES_SERVICE_PORT: String(this.kube.port) };
    return { env, wrapper: ["unshare", "-rm", "sh", "-c", script] };
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
  }
}

const base64 = (data: Buffer | string): string => Buffer.from(data).toString("base64");
const SERVING = { commonName: "api", ips: ["127.0.0.1"] };
const PRIVATE = { server: `https://${PRIVATE_NAME}:6443` };
const WITH_TERMINAL = ["sh", "-c", 'script -qec "$0" /dev/null'];

/** Returns a user whose plugin runs `prologue` and then prints `status`. */
function plugin(prologue: string, exec: object = {}, status: object = { token: TOKENS.bob }): object {
  const output = JSON.stringify({ apiVersion: EXEC_VERSION, kind: "ExecCredential", status });
  const args = ["-c", `${prologue}\nprintf %s "$0"`, output];
  return {
    token: "",
    exec: { apiVersion: EXEC_VERSION, interactiveMode: "IfAvailable", command: "sh", args, ...exec },
  };
}

function carol({ kube }: Rig): Identity {
  return kube.files.authority.issue({ commonName: "carol" });
}

/** Returns an unsigned ID token. The case's proxy stands in for the API server's check. */
function idToken(expiresAtSecs: number): string {
  const parts = [{ alg: "none" }, { exp: expiresAtSecs }].map((part) => Buffer.from(JSON.stringify(part)));
  return [...parts.map((part) => part.toString("base64url")), "x"].join(".");
}

const CERTIFICATES: readonly ClientCase[] = [
  { name: "Only the intermediate CA", user: "alice", setUp: () => ({}) },
  {
    name: "Only the root, with the intermediate CA in the server's chain",
    user: "alice",
    setUp(rig) {
      const root = new CertificateAuthority("root");
      const { cert, key, ca } = new CertificateAuthority("issuing", 1, root).issue(SERVING);
      return rig.front({ cert: Buffer.concat([cert, ca]), key }, [root.ca]);
    },
  },
  {
    name: "Only the server's own certificate",
    user: "alice",
    setUp: ({ kube }) => ({ cluster: { "certificate-authority-data": base64(kube.files.server.cert) } }),
  },
  {
    name: "A CA file with a comment, a malformed certificate and another CA before the right one",
    user: "alice",
    setUp({ kube }) {
      const malformed = "# Corp\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
      const bundle = malformed + new CertificateAuthority("old").ca.toString() + kube.files.caPem;
      return { cluster: { "certificate-authority-data": base64(bundle) } };
    },
  },
  {
    name: "No CA in the kubeconfig, and the cluster's in the system's trust store",
    user: "alice",
    setUp: ({ kube }) => ({
      cluster: { "certificate-authority-data": "" },
      env: { SSL_CERT_FILE: kube.files.server.caFile },
    }),
  },
  {
    name: "A sibling of the trusted intermediate CA",
    user: undefined,
    output: /server certificate \(O=bulrush, CN=api, issued by CN=other\) does not chain to a trusted CA/,
    setUp(rig) {
      const root = new CertificateAuthority("root");
      const { cert, key, ca } = new CertificateAuthority("other", 1, root).issue(SERVING);
      return rig.front({ cert: Buffer.concat([cert, ca, root.ca]), key }, [
        new CertificateAuthority("ours", 1, root).ca,
      ]);
    },
  },
  {
    name: "An unknown CA, with NODE_TLS_REJECT_UNAUTHORIZED=0",
    user: undefined,
    setUp: () => ({ cluster: { "certificate-authority-data": "" }, env: { NODE_TLS_REJECT_UNAUTHORIZED: "0" } }),
  },
  {
    name: "An expired server certificate",
    user: undefined,
    output: /CN=api, .*valid from .* has expired/,
    setUp(rig) {
      const identity = new CertificateAuthority().issue({ ...SERVING, isExpired: true });
      return rig.front(identity, [identity.ca]);
    },
  },
  { name: "The right tls-server-name", user: "alice", setUp: () => ({ cluster: { "tls-server-name": PRIVATE_NAME } }) },
  { name: "A wrong tls-server-name", user: undefined, setUp: () => ({ cluster: { "tls-server-name": "other.test" } }) },
  {
    name: "insecure-skip-tls-verify",
    user: "alice",
    setUp: () => ({ cluster: { "certificate-authority-data": "", "insecure-skip-tls-verify": true } }),
  },
  {
    name: "The server has its CA's subject and no authority key ID",
    user: "alice",
    differs: true,
    output: /CN=same, issued by CN=same\) .*has its CA's subject/,
    setUp(rig) {
      const options = { ...SERVING, commonName: "same", organization: "", extensions: NO_KEY_IDS };
      const identity = new CertificateAuthority("same").issue(options);
      return rig.front(identity, [identity.ca]);
    },
  },
  {
    name: "The server certificate has `nsCertType=client`",
    user: "alice",
    differs: true,
    output: /CN=api, .*nsCertType/,
    setUp(rig) {
      const identity = new CertificateAuthority().issue({ ...SERVING, extensions: ["nsCertType=client"] });
      return rig.front(identity, [identity.ca]);
    },
  },
  {
    name: "Two CAs have the same name, and the server certificate has no authority key ID",
    user: "alice",
    differs: true,
    output: /CN=api, .*put its issuer first/,
    setUp(rig) {
      const identity = new CertificateAuthority("twin").issue({ ...SERVING, extensions: NO_KEY_IDS });
      return rig.front(identity, [new CertificateAuthority("twin").ca, identity.ca]);
    },
  },
  {
    name: "An RSA key has fewer than 2,048 bits",
    user: "alice",
    differs: true,
    output: /CN=api, .*RSA keys need 2,048 bits/,
    setUp(rig) {
      const identity = new CertificateAuthority().issue({ ...SERVING, rsaBits: 1024 });
      return rig.front(identity, [identity.ca]);
    },
  },
  {
    name: "The server certificate has its name only as the common name",
    user: undefined,
    differs: true,
    async setUp(rig) {
      const identity = new CertificateAuthority().issue({ commonName: "api.test" });
      const { cluster } = await rig.front(identity, [identity.ca]);
      return { cluster: { ...cluster, "tls-server-name": "api.test" } };
    },
  },
];

const USERS: readonly ClientCase[] = [
  {
    name: "A relative tokenFile",
    user: "bob",
    setUp(rig) {
      rig.write("token", `${TOKENS.bob}\n`);
      return { user: { token: "", tokenFile: "token" } };
    },
  },
  { name: "A missing tokenFile", user: undefined, setUp: () => ({ user: { token: "", tokenFile: "absent" } }) },
  {
    name: "A client certificate",
    user: "carol",
    setUp(rig) {
      const { cert, keyFile } = carol(rig);
      return { user: { token: "", "client-certificate-data": base64(cert), "client-key": keyFile } };
    },
  },
  {
    name: "A password",
    user: "bob",
    async setUp(rig) {
      const isBob = ({ headers }: IncomingMessage): boolean => headers.authorization === `Basic ${btoa("bob:secret")}`;
      const front = await rig.frontWith((from, to) => rig.forward(from, to, isBob(from) ? TOKENS.bob : "wrong"));
      return { ...front, user: { token: "", username: "bob", password: "secret" } };
    },
  },
  {
    name: "Impersonation",
    user: "jo",
    setUp: () => ({ user: { token: "admin-token", as: "jo", "as-uid": "7", "as-groups": ["system:authenticated"] } }),
  },
  {
    name: "A valid OIDC id-token",
    user: "bob",
    async setUp(rig) {
      const token = idToken(Date.UTC(2100, 0) / 1000);
      const isBob = ({ headers }: IncomingMessage): boolean => headers.authorization === `Bearer ${token}`;
      const front = await rig.frontWith((from, to) => rig.forward(from, to, isBob(from) ? TOKENS.bob : "wrong"));
      const config = { "client-id": "c", "idp-issuer-url": "https://issuer.test", "id-token": token };
      return { ...front, user: { token: "", "auth-provider": { name: "oidc", config } } };
    },
  },
  {
    name: "The id-token of the `oidc` auth provider has expired",
    user: "alice",
    differs: true,
    output: /Run any kubectl command to refresh it/,
    async setUp(rig) {
      let issuer = "";
      const fresh = { access_token: "a", id_token: idToken(Date.UTC(2100, 0) / 1000) };
      const provider = createHttpServer((_, response) => {
        response.setHeader("content-type", "application/json");
        response.end(JSON.stringify({ ...fresh, token_endpoint: `${issuer}/token` }));
      });
      issuer = `http://127.0.0.1:${await rig.listen(provider)}`;
      const config = { "client-id": "c", "idp-issuer-url": issuer, "id-token": idToken(1), "refresh-token": "r" };
      const front = await rig.frontWith((from, to) => rig.forward(from, to, TOKENS.alice));
      return { ...front, user: { token: "", "auth-provider": { name: "oidc", config } } };
    },
  },
];

/** Each of these has a field that could only be ignored. */
const CONFLICTS: readonly (readonly [RegExp, (rig: Rig) => Setup])[] = [
  [/authority and insecure-skip-tls-verify/, () => ({ cluster: { "insecure-skip-tls-verify": true } })],
  [
    /both certificate-authority and/,
    ({ kube }) => ({ cluster: { "certificate-authority": kube.files.server.caFile } }),
  ],
  [/insecure-skip-tls-verify is missing or has/, () => ({ cluster: { "insecure-skip-tls-verify": "true" } })],
  [/proxy-url is not/, () => ({ cluster: { "proxy-url": "ftp://proxy" } })],
  [/both a token and a password/, () => ({ user: { username: "bob", password: "secret" } })],
  [/without a client-key/, (rig) => ({ user: { "client-certificate": carol(rig).certFile } })],
  [/both client-key and/, (rig) => ({ user: { ...bothKeys(carol(rig)) } })],
  [/without as/, () => ({ user: { "as-groups": ["ops"] } })],
  [/Use gke-gcloud-auth-plugin/, () => ({ user: { token: "", "auth-provider": { name: "gcp" } } })],
  [/both exec and auth-provider/, () => ({ user: { ...plugin(""), "auth-provider": { name: "oidc" } } })],
  [/which is not defined/, () => ({ config: { users: [] } })],
  [/twice/, () => ({ config: { users: Object.values(TOKENS).map((token) => ({ name: "u", user: { token } })) } })],
];

function bothKeys({ certFile, keyFile, key }: Identity): object {
  return { "client-certificate": certFile, "client-key": keyFile, "client-key-data": base64(key) };
}

const PLUGINS: readonly ClientCase[] = [
  {
    name: "A plugin that prints a device code, and may run only once",
    user: "bob",
    output: /enter the code ABCD/,
    setUp: ({ directory }) => ({
      user: plugin(`mkdir ${directory}/ran-for-$PPID || exit; echo enter the code ABCD >&2`),
    }),
  },
  {
    name: "A plugin that needs the terminal, with one",
    user: "bob",
    setUp: () => ({
      user: plugin(`[ -t 0 ] && echo "$KUBERNETES_EXEC_INFO" | grep -q '"interactive":true' || exit`, {
        interactiveMode: "Always",
      }),
      wrapper: WITH_TERMINAL,
    }),
  },
  {
    name: "A plugin that needs the terminal, without one",
    user: undefined,
    output: /needs a terminal/,
    setUp: () => ({ user: plugin("", { interactiveMode: "Always" }) }),
  },
  {
    name: "A plugin that must not get the terminal",
    user: "bob",
    setUp: () => ({ user: plugin("[ -t 0 ] && exit 1", { interactiveMode: "Never" }), wrapper: WITH_TERMINAL }),
  },
  {
    name: "A plugin that gets variables and the cluster",
    user: "bob",
    setUp: ({ kube }) => ({
      user: plugin(
        `[ "$PROFILE" = prod ] && echo "$KUBERNETES_EXEC_INFO" | grep -qF '"server":"${kube.url}"' || exit`,
        {
          env: [{ name: "PROFILE", value: "prod" }],
          provideClusterInfo: true,
        },
      ),
    }),
  },
  {
    name: "A plugin that returns a certificate",
    user: "carol",
    setUp(rig) {
      const { cert, key } = carol(rig);
      return { user: plugin("", {}, { clientCertificateData: String(cert), clientKeyData: String(key) }) };
    },
  },
  { name: "A plugin beside a token", user: "alice", setUp: () => ({ user: { ...plugin(""), token: TOKENS.alice } }) },
  { name: "A plugin that returns nothing", user: undefined, setUp: () => ({ user: plugin("", {}, {}) }) },
  {
    name: "A plugin that is not installed",
    user: undefined,
    output: /was not found\. Run brew install/,
    setUp: () => ({ user: plugin("", { command: "absent-plugin", installHint: "Run brew install" }) }),
  },
  {
    name: "A plugin's `apiVersion` or `interactiveMode` is missing, or differs from its output",
    user: undefined,
    differs: true,
    setUp: () => ({ user: plugin("", { apiVersion: `${EXEC_VERSION}beta1` }, { token: TOKENS.alice }) }),
  },
];

const PATHS: readonly ClientCase[] = [
  {
    name: "HTTPS_PROXY with a password",
    user: "alice",
    setUp: async (rig) => ({
      cluster: PRIVATE,
      env: { HTTPS_PROXY: `http://me:p%40ss@${await rig.httpProxy("me:p@ss")}` },
    }),
  },
  {
    name: "A proxy that speaks TLS, with a certificate of the cluster's CA",
    user: "alice",
    async setUp(rig) {
      const { cert, key } = rig.kube.files.authority.issue(SERVING);
      const address = await rig.httpProxy(undefined, createHttpsServer({ cert, key }));
      return { cluster: PRIVATE, env: { HTTPS_PROXY: `https://${address}` } };
    },
  },
  {
    name: "A proxy that speaks TLS, with a certificate of an unknown CA",
    user: undefined,
    async setUp(rig) {
      const { cert, key } = new CertificateAuthority().issue(SERVING);
      const address = await rig.httpProxy(undefined, createHttpsServer({ cert, key }));
      return { cluster: PRIVATE, env: { HTTPS_PROXY: `https://${address}` } };
    },
  },
  {
    name: "The server is an IPv6 address behind an HTTP proxy",
    user: "alice",
    differs: true,
    setUp: async (rig) => ({
      cluster: { server: "https://[2001:db8::1]:6443", "tls-server-name": PRIVATE_NAME },
      env: { HTTPS_PROXY: await rig.httpProxy() },
    }),
  },
  {
    name: "https_proxy without a scheme",
    user: "alice",
    setUp: async (rig) => ({ cluster: PRIVATE, env: { https_proxy: await rig.httpProxy() } }),
  },
  {
    name: "HTTPS_PROXY with a wrong password",
    user: undefined,
    output: /407 \(through the proxy 127\.0\.0\.1:\d+\)/,
    setUp: async (rig) => ({ cluster: PRIVATE, env: { HTTPS_PROXY: `http://me:x@${await rig.httpProxy("me:y")}` } }),
  },
  {
    name: "A server that NO_PROXY exempts by its CIDR",
    user: "alice",
    setUp: ({ kube }) => ({
      // Linux connects this address to the loopback interface, but no client exempts it by itself.
      cluster: { server: `https://0.0.0.0:${kube.port}`, "tls-server-name": PRIVATE_NAME },
      env: { HTTPS_PROXY: "127.0.0.1:1", NO_PROXY: "corp.test,0.0.0.0/24" },
    }),
  },
  { name: "HTTPS_PROXY with a local server", user: "alice", setUp: () => ({ env: { HTTPS_PROXY: "127.0.0.1:1" } }) },
  {
    name: "proxy-url beside HTTPS_PROXY and NO_PROXY",
    user: "alice",
    setUp: async (rig) => ({
      cluster: { ...PRIVATE, "proxy-url": `http://${await rig.httpProxy()}` },
      env: { HTTPS_PROXY: "127.0.0.1:1", NO_PROXY: "*" },
    }),
  },
  {
    name: "A SOCKS5 proxy that alone can resolve the server",
    user: "alice",
    setUp: async (rig) => ({ cluster: { ...PRIVATE, "proxy-url": `socks5://${await rig.socksProxy()}` } }),
  },
  {
    name: "A server with a path prefix, and without compression",
    user: "alice",
    async setUp(rig) {
      const { cluster } = await rig.frontWith((from, to) => {
        if (from.url?.startsWith("/k8s/c-1/")) rig.forward(from, to);
        else to.writeHead(404).end();
      });
      const { server } = cluster as { server: string };
      return { cluster: { ...cluster, server: `${server}/k8s/c-1/`, "disable-compression": true } };
    },
  },
  {
    name: "kubectl proxy, without TLS or a user",
    user: "bob",
    async setUp(rig) {
      const port = await rig.listen(createHttpServer((from, to) => rig.forward(from, to, TOKENS.bob)));
      return { cluster: { server: `http://127.0.0.1:${port}` }, user: { token: "" } };
    },
  },
  {
    name: "A server that first answers 429 with Retry-After",
    user: "alice",
    setUp(rig) {
      const refused = new Set<string>();
      return rig.frontWith((from, to) => {
        const client = String(from.headers["user-agent"]);
        if (refused.has(client) || !from.url?.includes("globalnetworkpolicies")) return rig.forward(from, to);
        refused.add(client);
        to.writeHead(429, { "retry-after": "1" }).end();
      });
    },
  },
  {
    name: "A pod without a kubeconfig",
    user: "bob",
    setUp(rig) {
      const { env, wrapper = [] } = rig.inPod();
      return { env: { ...env, KUBECONFIG: "" }, wrapper };
    },
  },
  {
    name: "In a pod, the kubeconfig is missing or has no cluster",
    user: "bob",
    differs: true,
    output: /no current context/,
    setUp: (rig) => ({ ...rig.inPod(), config: { clusters: [], contexts: [], "current-context": "" } }),
  },
  {
    name: "The user has credentials, and the server is `http:`",
    user: "alice",
    differs: true,
    output: /without TLS/,
    async setUp(rig) {
      const port = await rig.listen(createHttpServer((from, to) => rig.forward(from, to, TOKENS.alice)));
      return { cluster: { server: `http://127.0.0.1:${port}` } };
    },
  },
  {
    name: "The server has no scheme",
    user: undefined,
    differs: true,
    setUp: ({ kube }) => ({ cluster: { server: `127.0.0.1:${kube.port}` } }),
  },
  {
    name: "The server redirects",
    user: "alice",
    differs: true,
    output: /the server redirects/,
    setUp: (rig) => rig.frontWith(({ url }, to) => to.writeHead(307, { location: `${rig.kube.url}${url}` }).end()),
  },
  {
    name: "The server speaks only HTTP/2",
    user: "alice",
    differs: true,
    async setUp(rig) {
      const { cert, key } = rig.kube.files.server;
      const handler = (from: unknown, to: unknown): void => rig.forward(from as IncomingMessage, to as ServerResponse);
      return {
        cluster: { server: `https://127.0.0.1:${await rig.listen(createSecureServer({ cert, key }, handler))}` },
      };
    },
  },
  {
    name: "`~/.kube/kuberc` changes kubectl's options or restricts its plugins",
    user: undefined,
    differs: true,
    setUp(rig) {
      const defaults = [{ command: "get", options: [{ name: "token", default: "wrong" }] }];
      rig.write(
        ".kube/kuberc",
        JSON.stringify({ apiVersion: "kubectl.config.k8s.io/v1beta1", kind: "Preference", defaults }),
      );
      return {};
    },
  },
];

export const CLIENT_CASES: readonly ClientCase[] = [
  ...CERTIFICATES,
  ...USERS,
  ...CONFLICTS.map(([output, setUp]) => ({ name: `A conflict: ${output.source}`, user: undefined, output, setUp })),
  ...PLUGINS,
  ...PATHS,
];
