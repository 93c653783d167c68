import assert from "node:assert/strict";
import { test } from "node:test";
import { must, setOrDelete } from "@bulrush/base";
import { formatKey, uidHash, type Update } from "@bulrush/model";
import type { MatchedSandbox, Sandbox } from "@bulrush/proto";
import { testRandom } from "@bulrush/testkit";
import { LocalSandboxes } from "./local-sandboxes.ts";

const NAMES = ["a", "b", "c", "d"];
const ADDRESSES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"];
const pick = <T>(choices: readonly T[]): T => must(choices[Math.floor(testRandom() * choices.length)], "a choice");

function randomUpdate(): Update {
  const [orchestrator, name] = [pick(["k8s", "k8s", "k8s", "podman"]), pick(NAMES)];
  const key = {
    type: "WorkloadEndpoint",
    hostname: "n",
    orchestrator,
    workload: `ns/${name}`,
    endpoint: "eth0",
  } as const;
  const endpoint = {
    state: "active",
    name: `if${pick(NAMES)}`,
    uid_hash: uidHash(name + pick(["1", "1", "2"])),
    profile_ids: [],
    ipv4_nets: [`${pick(ADDRESSES)}/32`],
    ipv6_nets: [],
    labels: new Map(),
  };
  return { key, path: formatKey(key), value: testRandom() < 0.4 ? undefined : endpoint, revision: "", type: "unknown" };
}

function changeOne(sandboxes: readonly Sandbox[]): Sandbox[] {
  const [name, address, veth] = [pick(NAMES), pick(ADDRESSES), pick(["if", "veth"]) + pick(NAMES)];
  const uid = pick([`${name}1`, `${name}1`, `${name}2`, ""]);
  const added = { workload: `ns/${name}`, uid, interface: veth, mac: "", addresses: [address], isMirrorPodDue: false };
  const others = sandboxes.filter(
    (old) => old.interface !== veth && old.addresses[0] !== address && old.workload + old.uid !== added.workload + uid,
  );
  return testRandom() < 0.3 ? others : [added, ...others];
}

function createStage() {
  const output = { endpoints: new Map<string, unknown>(), matched: [] as readonly MatchedSandbox[] };
  const stage = new LocalSandboxes("n", ({ path, value }) => setOrDelete(output.endpoints, path, value));
  const flush = () => {
    output.matched = stage.flush() ?? output.matched;
    return output;
  };
  return { stage, flush };
}

test("endpoints and sandboxes that change one at a time give the same result as a fresh start", () => {
  const running = createStage();
  const updates = new Map<string, Update>();
  let sandboxes: readonly Sandbox[] = [];
  for (let step = 0; step < 2000; step++) {
    if (testRandom() < 0.5) {
      const update = randomUpdate();
      updates.set(update.path, update);
      running.stage.onUpdate(update);
    } else {
      sandboxes = changeOne(sandboxes);
      running.stage.set(sandboxes);
    }
    if (testRandom() < 0.3) continue;
    const fresh = createStage();
    fresh.stage.set(sandboxes);
    for (const update of updates.values()) fresh.stage.onUpdate(update);
    assert.deepEqual(running.flush(), fresh.flush(), `step ${step}`);
  }
});
