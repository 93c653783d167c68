import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { after, test } from "node:test";
import type { TLSSocket } from "node:tls";
import { CertificateAuthority, ManualClock, tempDirectory } from "@bulrush/testkit";
import { openServerTransport } from "./client-node.ts";
import { openTransport } from "./connect.ts";
import type { KubeSettings } from "./settings.ts";

const authority = new CertificateAuthority("cluster");
const { cert, key } = authority.issue({ commonName: "api.test", ips: ["127.0.0.1"] });
const directory = tempDirectory();
const clock = new ManualClock();

/** The request details that the echo server returns. */
interface Echo {
  readonly url: string;
  readonly token?: string;
  readonly client?: string;
  readonly servername: string;
  readonly headers: Record<string, string[]>;
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return String((server.address() as AddressInfo).port);
}

const echoServer = createServer({ cert, key, requestCert: true, rejectUnauthorized: false }, (request, response) => {
  const socket = request.socket as TLSSocket & { servername?: string };
  const token = request.headers.authorization?.replace("Bearer ", "");
  const client = socket.getPeerCertificate().subject?.CN;
  response.statusCode = token === "expired" ? 401 : 200;
  response.end(
    JSON.stringify({
      url: request.url,
      token,
      client,
      servername: socket.servername,
      headers: request.headersDistinct,
    }),
  );
});
after(() => echoServer.closeAllConnections());
const port = await listen(echoServer);
const server = `https://127.0.0.1:${port}`;

function write(name: string, content: string | Buffer): string {
  const file = join(directory, name);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content, { mode: 0o700 });
  return file;
}

const caFile = write("ca.crt", authority.ca);

function kubeconfig(user: object, cluster: object = {}, file = "config"): { kubeconfig: string[] } {
  const config = {
    "current-context": "main",
    contexts: [{ name: "main", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster: { server, "certificate-authority": "ca.crt", ...cluster } }],
    users: [{ name: "u", user }],
  };
  return { kubeconfig: [write(file, JSON.stringify(config))] };
}

async function open(settings: KubeSettings): Promise<() => Promise<Echo>> {
  const transport = await openTransport(settings, clock);
  return () => transport.fetch({ op: "Echo", path: "/echo" }) as Promise<Echo>;
}

async function echo(settings: KubeSettings): Promise<Echo> {
  return (await open(settings))();
}

test("sends a relative tokenFile, follows its rotation and keeps the last token while it is missing", async () => {
  const file = write("rotating", "first\n");
  const request = await open(kubeconfig({ tokenFile: "rotating", token: "static" }));
  assert.equal((await request()).token, "first");
  write("rotating", "second\n");
  assert.equal((await request()).token, "second");
  rmSync(file);
  assert.equal((await request()).token, "second");
});

test("does not fall back to anonymous access when tokenFile is missing", async () => {
  await assert.rejects(echo(kubeconfig({ tokenFile: "absent" })), { code: "KUBE_UNAUTHORIZED", message: /absent/ });
});

test("presents a rotated client certificate", async () => {
  const request = await open(kubeconfig({ "client-certificate": "me.crt", "client-key": "me.key" }));
  for (const commonName of ["old", "new"]) {
    const identity = authority.issue({ commonName });
    write("me.crt", identity.cert);
    write("me.key", identity.key);
    assert.equal((await request()).client, commonName);
  }
});

test("merges files: the first definition wins, and paths are relative to the defining file", async () => {
  write("first/token", "from-first");
  const first = write("first/config", "users: [{name: u, user: {tokenFile: token}}]\nclusters: [{name: unused}]");
  const last = write("last", "current-context: other\ncontexts: [{name: other, context: {cluster: c}}]");
  const files = ["/absent", write("empty", ""), first, ...kubeconfig({ token: "shadowed" }).kubeconfig, last];
  assert.equal((await echo({ kubeconfig: files })).token, "from-first");
  assert.equal((await echo({ kubeconfig: files, context: "other" })).token, undefined);
});

test("applies overrides and keeps the server's path prefix", async () => {
  const settings = kubeconfig(
    { token: "a" },
    { server: "https://other.invalid", "certificate-authority-data": "eA==" },
  );
  const received = await echo({ ...settings, server: `${server}/k8s/c-1/`, token: "b", caFile });
  assert.partialDeepStrictEqual(received, { url: "/k8s/c-1/echo", token: "b" });
});

test("prefers $HOME/.kube/config to the ServiceAccount", async () => {
  write("token", "pod\n");
  const settings = { home: directory, inCluster: { host: "127.0.0.1", port }, serviceAccountDirectory: directory };
  assert.equal((await echo(settings)).token, "pod");
  kubeconfig({ token: "home" }, { "certificate-authority": "../ca.crt" }, ".kube/config");
  assert.equal((await echo(settings)).token, "home");
});

test("a server in a pod uses a rotated token at once, and verifies the API server", async () => {
  write("server-pod/ca.crt", authority.ca);
  const settings = { inCluster: { host: "127.0.0.1", port }, serviceAccountDirectory: join(directory, "server-pod") };
  const transport = await openServerTransport(settings, clock);
  const request = { op: "Echo", path: "/echo" };
  for (const token of ["first", "second"]) {
    write("server-pod/token", token);
    assert.partialDeepStrictEqual(await transport.fetch(request), { token });
  }
  write("server-pod/ca.crt", new CertificateAuthority("other").ca);
  await assert.rejects(transport.fetch(request), /certificate/);
});

test("verifies the server's certificate against the CA and tls-server-name", async () => {
  assert.equal((await echo(kubeconfig({}, { "tls-server-name": "api.test" }))).servername, "api.test");
  await assert.rejects(echo(kubeconfig({}, { "tls-server-name": "other.test" })), /other\.test/);
  await assert.rejects(echo({ server }), /certificate/);
});

test("tunnels through proxy-url", async () => {
  const targets: unknown[] = [];
  const proxy = createHttpServer().on("connect", ({ url }, socket) => {
    targets.push(url);
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => undefined);
  });
  const cluster = { server: "https://api.test:6443", "proxy-url": `http://127.0.0.1:${await listen(proxy)}` };
  assert.equal((await echo(kubeconfig({ token: "t" }, cluster))).token, "t");
  assert.deepEqual(targets, ["api.test:6443"]);
});

test("sends every impersonation field", async () => {
  const user = { as: "jo", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": { "acme.com/team": ["x"] } };
  assert.partialDeepStrictEqual((await echo(kubeconfig(user))).headers, {
    "impersonate-user": ["jo"],
    "impersonate-uid": ["7"],
    "impersonate-group": ["a", "b"],
    "impersonate-extra-acme.com%2fteam": ["x"],
  });
  assert.equal((await echo(kubeconfig({}))).headers["impersonate-group"], undefined);
});

test("runs a relative exec plugin with KUBERNETES_EXEC_INFO, unless there is a static credential", async () => {
  write("bin/plugin", `#!/bin/sh\nprintf '{"status":{"token":"%s"}}' "$(printenv KUBERNETES_EXEC_INFO | base64 -w0)"`);
  const apiVersion = "client.authentication.k8s.io/v1";
  const { token = "" } = await echo(
    kubeconfig({ exec: { apiVersion, command: "bin/plugin", provideClusterInfo: true } }),
  );
  assert.partialDeepStrictEqual(JSON.parse(atob(token)), {
    apiVersion,
    kind: "ExecCredential",
    spec: { interactive: false, cluster: { server } },
  });
  assert.equal((await echo(kubeconfig({ token: "static", exec: { command: "false" } }))).token, "static");
});

/** Returns a user whose plugin prints the number of its run as the token, and `expired` in the run `expiredRun`. */
function countingPlugin(name: string, status: string, expiredRun = 0): object {
  const script = `echo >>${name}; n=$(wc -l <${name}); [ $n = ${expiredRun} ] && n=expired; printf '{"status":{"token":"%s"${status}}}' $n`;
  return { exec: { command: "sh", args: ["-c", `cd ${directory}; ${script}`] } };
}

test("runs a plugin once for all clients and concurrent requests, and again when its credential expires", async () => {
  const expiry = new Date(clock.nowMs() + 5000).toISOString();
  const settings = kubeconfig(countingPlugin("expiring", `,"expirationTimestamp":"${expiry}"`));
  const [first, second] = [await open(settings), await open(settings)];
  const tokens = (await Promise.all([first(), first(), second()])).map(({ token }) => token);
  assert.deepEqual(tokens, ["1", "1", "1"]);
  await clock.advance(5000);
  assert.equal((await second()).token, "2");
});

test("runs a plugin again after a 401, once for all the requests that had the rejected credential", async () => {
  const request = await open(kubeconfig(countingPlugin("rejected", "", 1)));
  const results = await Promise.allSettled([request(), request(), request()]);
  assert.deepEqual(new Set(results.map(({ status }) => status)), new Set(["rejected"]));
  assert.deepEqual([(await request()).token, (await request()).token], ["2", "2"]);
});

test("quotes the error of a plugin that has no user", async () => {
  const user = { exec: { command: "sh", args: ["-c", "echo no session >&2; exit 3"] } };
  await assert.rejects(echo(kubeconfig(user)), /credential plugin sh failed with exit code 3: no session/);
});

test("a pod's ServiceAccount ignores the proxy variables, even in a command-line tool", async () => {
  write("tool-pod/ca.crt", authority.ca);
  const serviceAccountDirectory = dirname(write("tool-pod/token", "pod"));
  const inCluster = { host: "api.test", port };
  const transport = await openTransport(
    { inCluster, serviceAccountDirectory, userEnv: { HTTPS_PROXY: "proxy:1" } },
    clock,
  );
  assert.equal((await transport.credentials()).proxyUrl, undefined);
});

test("reloads the kubeconfig after a 401, at most every 10 s", async () => {
  const request = await open(kubeconfig({ token: "expired" }));
  kubeconfig({ token: "renewed" });
  await assert.rejects(request(), { code: "KUBE_UNAUTHORIZED" });
  await clock.advance(10_000);
  await assert.rejects(request(), { code: "KUBE_UNAUTHORIZED" });
  assert.equal((await request()).token, "renewed");
});

test("reports configuration errors without including credentials", async () => {
  const rows: readonly (readonly [KubeSettings, RegExp])[] = [
    [{}, /no kubeconfig, no K8S_API_ENDPOINT/],
    [{ kubeconfig: ["/no/a", "/no/b"] }, /no kubeconfig at \/no\/a or \/no\/b/],
    [{ ...kubeconfig({}), context: "x" }, /no context "x"/],
    [{ kubeconfigInline: "users: []" }, /no current context/],
    [{ kubeconfigInline: "token: 'secret" }, /kubeconfigInline: invalid YAML at line 1$/],
    [{ kubeconfigInline: "users: [{name: u, user: {token: 1234}}]" }, /users\.0\.user\.token \D+$/],
    [{ server: "http://x:1", token: "secret" }, /without TLS/],
    [{ server: "HTTP://x:1", token: "secret" }, /without TLS/],
  ];
  for (const [settings, message] of rows) await assert.rejects(open(settings), { code: "KUBE_BAD_CONFIG", message });
});
