import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { flow, pod, RecordRig, recordSuite, startTestManager } from "@bulrush/manager/testing";
import { CertificateAuthority, waitFor } from "@bulrush/testkit";
import { PostgresServer, skipWithoutPostgres } from "../../harness/postgres-server.ts";

describe("the flow record on PostgreSQL", { skip: skipWithoutPostgres() }, () => {
  let server: PostgresServer;
  before(async () => (server = await PostgresServer.start()));
  after(() => server.stop());
  const create = async () => ({ url: await server.createDatabase(), file: "" });

  recordSuite(create);

  test("replicas that start and write at the same time lose no count", async (t) => {
    const [location, web] = [await create(), pod("shop/web-1", "10.0.1.2")];
    const rigs = [0, 1, 2].map(() => new RecordRig(location, 0, [web.update]));
    t.after(() => Promise.all(rigs.map(({ writer }) => writer.close())));
    const flows = [80, 81].map((port) => flow(web.own, { address: "203.0.113.1" }, -9, { port }));
    await Promise.all(
      rigs.map(async (rig, i) => {
        for (let round = 0; round < 5; round++)
          await rig.upload("a", i === 0 ? flows : flows.toReversed(), { stream: `${i}` });
      }),
    );
    assert.deepEqual(
      await rigs[0]?.settle(),
      [80, 81].map((port) => `shop/web > 203.0.113.1:${port} 15/15`),
    );
  });

  test("a manager leaves a connection that has become read-only", async (t) => {
    const url = await server.createDatabase("demoted");
    await server.query("ALTER DATABASE demoted SET default_transaction_read_only = on");
    const { record } = startTestManager(t, {}, { MANAGER_DATABASEURL: url });
    await waitFor("the problem is reported", () => JSON.stringify(record.problems()).includes("read-only"));
    // This affects only new connections, as a name that moves to the new primary does.
    await server.query("ALTER DATABASE demoted RESET default_transaction_read_only");
    await waitFor("the problem is gone", () => record.problems().length === 0);
  });

  test("a manager reports a server that is down, at its start and later, and recovers", async (t) => {
    const { url } = await create();
    await server.kill();
    const { record } = startTestManager(t, {}, { MANAGER_DATABASEURL: url });
    const query = () => record.query({}, { signal: t.signal });
    for (const isLast of [false, true]) {
      await waitFor("the problem is reported", () => record.problems().length === 1);
      assert.doesNotMatch(JSON.stringify(record.problems()), /lab-password/);
      await assert.rejects(query(), { statusCode: 503 });
      await server.restart();
      await waitFor("the problem is gone", () => record.problems().length === 0);
      assert.deepEqual((await query()).flows, []);
      if (!isLast) await server.kill();
    }
  });
});

describe("a PostgreSQL server with a private CA", { skip: skipWithoutPostgres() }, () => {
  const { caFile, certFile, keyFile } = new CertificateAuthority().issue({
    commonName: "db",
    ips: ["127.0.0.1"],
    dnsNames: ["localhost"],
  });
  let server: PostgresServer;
  before(async () => {
    chmodSync(keyFile, 0o600);
    server = await PostgresServer.start({ ssl: "on", ssl_cert_file: certFile, ssl_key_file: keyFile });
  });
  after(() => server.stop());

  for (const [name, parameters, usesTls] of [
    ["unset", "", "t"],
    ["disabled", "?sslmode=disable", "f"],
    ["verified", `?sslmode=verify-full&sslrootcert=${caFile}`, "t"],
  ] as const)
    test(`is reached ${usesTls === "t" ? "with" : "without"} TLS if the mode is ${name}`, async (t) => {
      const url = (await server.createDatabase(name)) + parameters;
      startTestManager(t, {}, { MANAGER_DATABASEURL: url });
      await waitFor("the first write", () => server.query("TABLE watch_periods", name));
      const sessions = `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE datname = '${name}' AND client_addr IS NOT NULL`;
      assert.equal(await server.query(sessions), usesTls);
    });

  for (const mode of ["prefer", "require"])
    test(`is verified with sslmode=${mode}, and the problem names sslrootcert`, async (t) => {
      const url = `${await server.createDatabase()}?sslmode=${mode}`;
      const { record } = startTestManager(t, {}, { MANAGER_DATABASEURL: url });
      await waitFor("the problem", () => assert.match(JSON.stringify(record.problems()), /sslrootcert/));
    });
});
