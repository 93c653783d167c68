import assert from "node:assert/strict";
import { test } from "node:test";
import { loadTyphaConfig, syncPort, syncServerSettings, syncTlsSettings } from "./load-typha-config.ts";

const load = (env: Readonly<Record<string, string>>, fileText?: string): ReturnType<typeof loadTyphaConfig> =>
  loadTyphaConfig({ env, fileText, fileExists: (path) => !path.includes("missing") });

test("loadTyphaConfig() reports no warnings or errors without any source", () => {
  const { warnings, errors, origins } = load({});
  assert.deepEqual([warnings, errors, origins.size], [[], [], 0]);
});

test("loadTyphaConfig() prefers case-insensitive environment variables to the file", () => {
  const { values, origins } = load(
    { TyPHA_clientcn: "a=b" },
    "[global]\nCLIENTCN = file\nHealthPort = 1\n[x]\nHealthPort = 2\n",
  );
  assert.equal(values.ClientCN, "a=b");
  assert.equal(values.HealthPort, 2, "the last duplicate wins across sections");
  assert.equal(origins.get("ClientCN")?.source, "environment");
});

test("loadTyphaConfig() suggests a name for an unknown setting and ignores Service link variables", () => {
  const { warnings, errors } = load({
    TYPHA_HEALTHPROT: "1",
    TYPHA_SERVICE_HOST: "10.0.0.1",
    TYPHA_PORT_5473_TCP: "tcp://10.0.0.1:5473",
    TYPHA_PORT: "tcp://10.0.0.1:5473",
  });
  assert.deepEqual(errors, []);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]?.message ?? "", /TYPHA_HEALTHPROT.*HealthPort/);
});

test("loadTyphaConfig() rejects an unknown datastore type and the value none", () => {
  for (const text of ["oracle", "none"])
    assert.match(load({ TYPHA_DATASTORETYPE: text }).errors[0]?.message ?? "", /TYPHA_DATASTORETYPE/);
});

test("loadTyphaConfig() warns about settings that have no effect", () => {
  const { warnings } = load({ TYPHA_DEBUGPORT: "6060" });
  assert.match(warnings[0]?.message ?? "", /accepted, no effect, because/);
});

const FILES = { TYPHA_SERVERKEYFILE: "k", TYPHA_SERVERCERTFILE: "c", TYPHA_CAFILE: "ca" };
const TLS: readonly [name: string, env: Readonly<Record<string, string>>, missing: RegExp | ""][] = [
  ["one file", { TYPHA_SERVERKEYFILE: "k" }, /ServerCertFile, CAFile, ClientCN or ClientURISAN/],
  ["three files without an identity", FILES, /missing: ClientCN or ClientURISAN/],
  ["only an identity", { TYPHA_CLIENTCN: "x" }, /ServerKeyFile, ServerCertFile, CAFile/],
  [
    "a file that does not exist",
    { ...FILES, TYPHA_CAFILE: "missing", TYPHA_CLIENTCN: "x" },
    /TYPHA_CAFILE: "missing" does not exist/,
  ],
  ["files and a common name", { ...FILES, TYPHA_CLIENTCN: "x" }, ""],
  ["files and a URI", { ...FILES, TYPHA_CLIENTURISAN: "x" }, ""],
  ["files and both", { ...FILES, TYPHA_CLIENTCN: "x", TYPHA_CLIENTURISAN: "y" }, ""],
  ["nothing", {}, ""],
];

for (const [name, env, missing] of TLS) {
  test(`loadTyphaConfig() ${missing === "" ? "accepts" : "refuses"} TLS with ${name}`, () => {
    const { errors, values } = load(env);
    if (missing === "") {
      assert.deepEqual(errors, []);
      assert.equal(syncTlsSettings(values) !== undefined, "TYPHA_CAFILE" in env);
    } else assert.match(errors.map(({ message }) => message).join("\n"), missing);
  });
}

test("syncTlsSettings() requires only the configured client identity", () => {
  const { values } = load({ ...FILES, TYPHA_CLIENTURISAN: "spiffe://x" });
  assert.deepEqual(syncTlsSettings(values)?.clientRule, { uri: "spiffe://x" });
});

test("syncServerSettings() converts seconds to milliseconds and replaces invalid durations with defaults", () => {
  const { values } = load({
    TYPHA_SERVERPINGINTERVALSECS: "20",
    TYPHA_SERVERPONGTIMEOUTSECS: "40",
    TYPHA_SERVERWRITETIMEOUTSECS: "-1",
    TYPHA_SERVERHANDSHAKETIMEOUTSECS: "0",
    TYPHA_SHUTDOWNTIMEOUTSECS: "2.5",
  });
  const settings = syncServerSettings(values, "me");
  assert.equal(settings.pongTimeoutMs, 120_000, "a pong timeout of up to two ping intervals becomes six intervals");
  assert.equal(settings.writeTimeoutMs, 120_000);
  assert.equal(settings.handshakeTimeoutMs, 10_000);
  assert.equal(settings.shutdownTimeoutMs, 2500);
  const rare = syncServerSettings(load({ TYPHA_SERVERPINGINTERVALSECS: "7200" }).values, "me");
  assert.equal(rare.pingIntervalMs, 600_000, "the ping interval is capped at 10 minutes");
});

test("syncPort() defaults to 5473", () => {
  assert.equal(syncPort(load({}).values), 5473);
  assert.equal(syncPort(load({ TYPHA_SERVERPORT: "6000" }).values), 6000);
});
