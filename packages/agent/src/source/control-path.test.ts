import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { loadFelixConfig } from "@bulrush/config";
import type { ControlAddress } from "@bulrush/dataplane";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { ControlPath } from "./control-path.ts";

const SERVER = "172.20.0.9";
const SERVICE = "10.96.0.1";
const PORT = 5473;
const LOCAL_PORT = 40_000;

function start(t: TestContext, env: Record<string, string> = {}, hasDataplane = true) {
  const clock = new ManualClock();
  const { values } = loadFelixConfig({ env: { FELIX_STATEDIR: tempDirectory(), ...env } });
  const kernel = { isPodRoute: false, gateways: [] as string[], backends: [] as string[], isBypassed: false };
  const path = new ControlPath({
    clock,
    logger: recordingLogger(),
    settings: () => values,
    host: {
      readHostPaths: (addresses) => new Map(addresses.map((address) => [address, kernel])),
      readDestinations: () => new Map(kernel.backends.map((address, i) => [LOCAL_PORT + i, address])),
      bypassOwnRoutes() {
        kernel.isBypassed = true;
        return () => void (kernel.isBypassed = false);
      },
    },
  });
  t.after(() => path.stop());
  let published: readonly ControlAddress[] = [];
  if (hasDataplane) path.attach({ setControlAddresses: (addresses) => void (published = addresses) });
  const summary = (): string[] =>
    published
      .map(({ address, acceptsPodRoutes, node }) => `${address} ${node ?? (acceptsPodRoutes ? "pod" : "host")}`)
      .sort();
  /** Fails two attempts, 10 s apart. */
  const fail = async (address = SERVER): Promise<string[]> => {
    for (let i = 0; i < 2; i++) {
      path.onAttempt(address, PORT);
      await clock.advance(10_000);
      path.onFailure(address, PORT);
    }
    return summary();
  };
  return { path, clock, kernel, summary, fail, directory: values.StateDir };
}

test("protects every discovered replica until discovery drops it and its connection has closed", (t) => {
  const { path, summary } = start(t);
  const replica = (host: string, nodeName: string) => ({ host, port: PORT, nodeName });
  path.onServers([replica("192.0.2.1", "oak"), replica("2001:DB8:0::2", "elm"), replica("192.0.2.3", "ash")]);
  assert.deepEqual(summary(), ["192.0.2.1 oak", "192.0.2.3 ash", "2001:db8::2 elm"]);
  const close = path.onConnect("192.0.2.1", PORT, LOCAL_PORT);
  path.onServers([replica("192.0.2.3", "ash")]);
  assert.deepEqual(summary(), ["192.0.2.1 oak", "192.0.2.3 ash"]);
  close();
  path.onConnect("192.0.2.3", PORT, LOCAL_PORT);
  assert.deepEqual(summary(), ["192.0.2.3 ash"]);
});

test("remembers a Service, its backends and the gateway across a restart, and ignores a damaged file", async (t) => {
  const { path, kernel, directory } = start(t);
  Object.assign(kernel, { backends: [SERVER, "172.20.0.10"], gateways: ["192.0.2.254"] });
  path.onConnect(SERVICE, 443, LOCAL_PORT);
  const file = join(directory, "servers.json");
  await waitFor("the file is written", () => existsSync(file));
  assert.deepEqual(start(t, { FELIX_STATEDIR: directory }).summary(), [
    `${SERVICE} host`,
    "172.20.0.10 host",
    `${SERVER} host`,
    "192.0.2.254 host",
  ]);
  writeFileSync(file, '{"servers":[null]}');
  assert.deepEqual(start(t, { FELIX_STATEDIR: directory }).summary(), []);
});

test("a server that was reached outside the pod network never accepts a pod route", async (t) => {
  const { path, clock, kernel, summary, fail } = start(t);
  path.onConnect(SERVER, PORT, LOCAL_PORT)();
  for (let i = 0; i < 3; i++) assert.deepEqual(await fail(), [`${SERVER} host`]);
  kernel.isPodRoute = true;
  await clock.advance(60_000);
  path.onConnect(SERVER, PORT, LOCAL_PORT);
  assert.deepEqual(summary(), [`${SERVER} host`]);
});

test("alternates the path of an unknown server, and keeps the one that works", async (t) => {
  const { path, clock, kernel, summary, fail } = start(t);
  for (const accepts of ["pod", "host", "pod"]) assert.deepEqual(await fail(), [`${SERVER} ${accepts}`]);
  kernel.isPodRoute = true;
  const close = path.onConnect(SERVER, PORT, LOCAL_PORT);
  await clock.advance(600_000);
  assert.deepEqual(summary(), [`${SERVER} pod`]);

  close();
  assert.deepEqual(await fail(), [`${SERVER} host`]);
  await clock.advance(600_000);
  assert.deepEqual(summary(), [`${SERVER} pod`], "a trial without a connection ends");
});

test("protects the backend of a Service that cannot be reached", async (t) => {
  const { kernel, fail } = start(t);
  kernel.backends = [SERVER];
  assert.deepEqual(await fail(SERVICE), [`${SERVICE} host`, `${SERVER} host`]);
});

test("without a dataplane, restores the routes if bypassing them does not help", async (t) => {
  const { path, kernel, fail } = start(t, {}, false);
  for (const isBypassed of [true, false, true]) {
    await fail();
    assert.equal(kernel.isBypassed, isBypassed);
  }
  path.stop();
  assert.equal(kernel.isBypassed, false);
});
