import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { connect, createServer } from "node:tls";
import { createTlsContext, setServerTlsContext } from "@bulrush/base/tls";
import { createAuthority } from "./certificates.ts";
import { type Files, finishRotation, type Rotation, startRotation } from "./rotation.ts";

const COMMON_NAMES = { typha: "typha-server", node: "typha-client" };
type Volume = { cert: string | undefined; key: string | undefined; ca: string | undefined };

/** Whether both sides accept a mutual TLS handshake. */
async function connects(agent: Volume, typha: Volume): Promise<boolean> {
  const server = createServer({ requestCert: true }, (socket) => socket.end("welcome"));
  setServerTlsContext(server, typha);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as { port: number };
  const secureContext = createTlsContext(agent);
  const socket = connect({ host: "127.0.0.1", port, secureContext, checkServerIdentity: () => undefined });
  const received = await socket.toArray().catch(() => []);
  server.close();
  return received.length > 0;
}

/** Models the kubelets: a pod may have any version of its volume since the last wait, and none while a source is missing. */
async function cluster() {
  const nowMs = Date.now();
  const ca = await createAuthority("bulrush-ca", nowMs);
  const objects = new Map<string, Files>([["ca", { caBundle: ca.certificate }]]);
  for (const [name, commonName] of Object.entries(COMMON_NAMES)) objects.set(name, await ca.issue(commonName));
  const volumesOf = (name: string): Volume[] => {
    const files = objects.get(name);
    return files ? [{ cert: files["tls.crt"], key: files["tls.key"], ca: objects.get("ca")?.["caBundle"] }] : [];
  };
  const pods = { typha: volumesOf("typha"), node: volumesOf("node") };
  const rotation: Rotation = {
    authority: "ca",
    commonNames: COMMON_NAMES,
    nowMs,
    read: async (name) => objects.get(name),
    async write(name, files) {
      objects.set(name, files);
      pods.typha.push(...volumesOf("typha"));
      pods.node.push(...volumesOf("node"));
      for (const typha of pods.typha)
        for (const agent of pods.node) assert.ok(await connects(agent, typha), `after writing ${name}`);
    },
    async settle() {
      pods.typha = pods.typha.slice(-1);
      pods.node = pods.node.slice(-1);
    },
  };
  const current = () => ({ typha: pods.typha.at(-1) ?? assert.fail(), agent: pods.node.at(-1) ?? assert.fail() });
  return { objects, rotation, current };
}

for (const deleted of ["typha", "node"])
  for (const killedAtWait of [undefined, 1, 2])
    test(`rotation without ${deleted}, killed at wait ${killedAtWait}, disconnects nobody and revokes both keys`, async () => {
      const { objects, rotation, current } = await cluster();
      const old = current();
      objects.delete(deleted);
      if (killedAtWait !== undefined) {
        let waits = 0;
        const settle = () => (++waits === killedAtWait ? Promise.reject(new Error("killed")) : rotation.settle(""));
        await assert.rejects(startRotation({ ...rotation, settle }), /killed/);
        await finishRotation(rotation);
        // The Job's next pod starts later than the kubelets' update.
        await rotation.settle("");
      }
      assert.equal(await startRotation(rotation), true);
      assert.equal(await startRotation(rotation), false, "a repeated hook must not start again");
      await finishRotation(rotation);
      const { typha, agent } = current();
      assert.equal(await connects({ ...old.agent, ca: agent.ca }, typha), false);
      assert.equal(await connects(agent, { ...old.typha, ca: typha.ca }), false);
      assert.deepEqual(Object.keys(objects.get("ca") ?? {}), ["caBundle"]);
    });

test("an upgrade, an install and expired certificates start no rotation", async () => {
  const { objects, rotation } = await cluster();
  const idle = { ...rotation, write: () => assert.fail("wrote"), settle: () => assert.fail("waited") };
  assert.equal(await startRotation(idle), false);
  await finishRotation(idle);
  objects.delete("typha");
  assert.equal(await startRotation({ ...idle, nowMs: Date.UTC(2100, 0) }), false);
  objects.delete("ca");
  assert.equal(await startRotation(idle), false);
  objects.clear();
  assert.equal(await startRotation(idle), false);
});
