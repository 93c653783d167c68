import assert from "node:assert/strict";
import { execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { must } from "@bulrush/base";
import { silentLogger } from "@bulrush/runtime";
import { kernelTests, tempDirectory, waitFor } from "@bulrush/testkit";
import { Bird } from "./bird/bird.ts";
import { networksOf } from "./config/resources.ts";
import { removeLeftovers } from "./leftovers.ts";
import { Readiness } from "./readiness.ts";
import { Router } from "./router.ts";

const GOOD = `router id 192.0.2.1; timeformat protocol iso long;
protocol device {}
protocol static one { ipv4; route 10.0.0.0/24 blackhole; route 10.1.0.0/24 via 192.0.2.7 via 192.0.2.8; }
protocol static two { ipv4 { preference 1; }; route 10.0.0.0/24 via "eth0"; }
protocol bgp absent { local as 1; neighbor 192.0.2.2 as 2; graceful restart; ipv4 { import all; export all; }; }
`;

function setUp(t: TestContext) {
  const directory = tempDirectory();
  const bird = new Bird(directory);
  const router = new Router(bird, silentLogger);
  const configure = (text: string) => {
    router.desired = { text, sessions: [], problems: [] };
    return router.configure();
  };
  const start = async () => {
    const env = { ...process.env, BULRUSH_BGP_DIR: directory };
    const child = spawn(join(import.meta.dirname, "../bin/bulrush-bird"), { env, stdio: "ignore" });
    const exited = once(child, "exit");
    const stop = () => child.kill() && exited;
    t.after(stop);
    await waitFor(() => bird.state(), { timeoutMs: 10_000 });
    await router.observe();
    return stop;
  };
  return {
    bird,
    directory,
    router,
    configure,
    start,
    onDisk: () => readFileSync(join(directory, "bird.conf"), "utf8"),
  };
}

kernelTests(import.meta.filename, () => {
  execSync("ip link add eth0 up type veth peer eth1 && ip link set eth1 up && ip addr add 192.0.2.1/24 dev eth0");

  for (const isRunning of [true, false]) {
    test(`keeps the previous configuration if a ${isRunning ? "running" : "stopped"} BIRD rejects one`, async (t) => {
      const { router, configure, start, onDisk } = setUp(t);
      await configure(GOOD);
      if (isRunning) await start();
      await configure("protocol nonsense {}");
      assert.match(router.problems().join(), /rejected.*syntax error.*protocol nonsense/);
      await configure('protocol bgp { password "hunter" hunter; }');
      assert.match(router.problems().join(), /rejected/);
      assert.doesNotMatch(router.problems().join(), /hunter/);
      assert.equal(onDisk(), GOOD);
      await (isRunning ? router.observe() : start());
      assert.equal(router.state?.sessions[0]?.address, "192.0.2.2");
      await configure(GOOD);
      assert.deepEqual(router.problems(), []);
    });
  }

  test("starts a session once another program has released the BGP port", async (t) => {
    const { router, configure, start } = setUp(t);
    const untilSession = (pattern: RegExp) =>
      waitFor(() => router.observe().then(() => assert.match(JSON.stringify(router.state?.sessions), pattern)), {
        timeoutMs: 10_000,
      });
    const other = createServer().listen(179, "0.0.0.0").unref();
    await once(other, "listening");
    await configure(GOOD);
    await start();
    await untilSession(/No listening socket/);
    other.close();
    await untilSession(/"state":"(Active|Connect)"/);
  });

  test("removes Calico's routes from the pod CIDRs, and no other daemon's", async (t) => {
    const [own, other] = [setUp(t), setUp(t)];
    const stale = ["blackhole 10.65.2.0/26 proto bird", "10.65.2.64/26 via 192.0.2.2 dev eth0 proto bird"];
    const kept = [
      "10.65.2.64/26 via 192.0.2.2 dev eth0 proto bird metric 32",
      "blackhole 10.65.2.128/26 proto static",
      "blackhole 10.65.20.0/26 proto bird",
    ];
    for (const route of [...stale, ...kept]) execSync(`ip route add ${route}`);
    const remaining = () => {
      assert.deepEqual(removeLeftovers(networksOf(["10.65.2.0/24"]), own.directory, silentLogger), []);
      return execSync("ip route show root 10.65.0.0/16", { encoding: "utf8" }).trim().split(/ *\n/);
    };
    for (const { configure } of [own, other]) await configure("router id 192.0.2.1; protocol device {}");
    await own.start();
    const stopOther = await other.start();
    assert.deepEqual(remaining(), [...stale, ...kept]);
    await stopOther();
    assert.deepEqual(remaining(), kept);
  });

  test("lists each next hop of the best and the other routes, up to a limit", async (t) => {
    const { bird, configure, start } = setUp(t);
    await configure(GOOD);
    await start();
    await waitFor(async () => (await bird.routes(4, 10)).length === 4, { timeoutMs: 10_000 });
    assert.deepEqual((await bird.routes(4, 10)).map((route) => Object.values(route).join()).sort(), [
      "10.0.0.0/24,one,true,blackhole",
      "10.0.0.0/24,two,false,,eth0",
      "10.1.0.0/24,one,true,192.0.2.7,eth0",
      "10.1.0.0/24,one,true,192.0.2.8,eth0",
    ]);
    assert.equal((await bird.routes(4, 1)).length, 1);
    assert.deepEqual(await bird.routes(6, 10), []);
  });

  test("readiness waits without a limit for a session that worked before the restart", async (t) => {
    const { router, configure, start } = setUp(t);
    const readiness = new Readiness(["absent"]);
    await configure(GOOD);
    await start();
    const state = must(router.state, "BIRD's state");
    for (const nowMs of [0, 60_000, 3_600_000])
      assert.match(readiness.waitingFor(state, nowMs) ?? "", /192.0.2.2, which was established/);
    assert.equal(readiness.waitingFor({ ...state, sessions: [] }, 3_600_000), "BIRD to advertise its routes");
  });

  test("readiness waits without a limit while every session is down", async (t) => {
    const { router, configure, start } = setUp(t);
    const readiness = new Readiness([]);
    await configure(GOOD);
    await start();
    for (const nowMs of [0, 60_000, 3_600_000])
      assert.equal(readiness.waitingFor(router.state, nowMs), "the session with 192.0.2.2");
  });

  test("readiness waits 30 s for a dead peer, and for recovery after a restart", async (t) => {
    const { router, configure, start } = setUp(t);
    const readiness = new Readiness([]);
    await configure(GOOD);
    const stop = await start();
    const state = must(router.state, "BIRD's state");
    const dead = must(state.sessions[0], "the session");
    const first = { ...state, sessions: [dead, { ...dead, name: "other", state: "Established" }] };
    assert.deepEqual(
      [0, 29_000, 30_000, 31_000].map((nowMs) => readiness.waitingFor(first, nowMs)),
      ["the session with 192.0.2.2", "the session with 192.0.2.2", "BIRD to advertise its routes", undefined],
    );
    await stop();
    await router.observe();
    assert.equal(readiness.waitingFor(router.state, 32_000), "BIRD to answer");
    await start();
    assert.equal(readiness.waitingFor(router.state, 90_000), "graceful restart recovery");
    const later = { ...first, daemon: { ...first.daemon, lastBootTime: "2100-01-01 00:00:00" } };
    assert.equal(readiness.waitingFor(later, 200_000), "the session with 192.0.2.2");
  });
});
