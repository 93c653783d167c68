import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  CONTESTED_ADDRESSES_ANNOTATION,
  uidHash,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { Sandbox } from "@bulrush/proto";
import { labelMap, policy, profileLabels, profileRules, scope, setId, tier } from "../testing/fixtures.ts";
import { GraphHarness, HOST, type KV } from "../testing/harness.ts";

const ADDRESS = "10.0.0.5";
const NETS = [`${ADDRESS}/32`];
const PENDING = { ipv4_nets: [], annotations: labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "true" }) };
const EARLY = { annotations: labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "early" }) };

function pod(name: string, fields: Partial<WorkloadEndpoint> = {}, hostname: string = HOST): KV {
  return {
    key: { type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" },
    value: {
      state: "active",
      name: `cali${name}`,
      uid_hash: uidHash(`uid-${name}`),
      profile_ids: ["kns.shop"],
      ipv4_nets: NETS,
      ipv6_nets: [],
      labels: labelMap({ app: name }),
      ...fields,
    },
  };
}

function node(name: string, ...podCIDRs: string[]): KV {
  const value = {
    apiVersion: "projectcalico.org/v3",
    kind: "Node",
    metadata: { name },
    spec: {},
    status: { podCIDRs },
  };
  return { key: { type: "Resource", kind: "Node", namespace: "", name }, value };
}

function sandbox(name: string, fields: Partial<Sandbox> = {}): Sandbox {
  const identity = { workload: `shop/${name}`, uid: `uid-${name}`, isMirrorPodDue: false };
  return { ...identity, interface: `veth${name}`, mac: "", addresses: [ADDRESS], ...fields };
}

/** A local server whose policy names the pods `web` and `old`. */
const BASE: readonly KV[] = [
  tier("default"),
  profileRules("kns.shop"),
  profileLabels("kns.shop", {}),
  pod("server", { ipv4_nets: ["10.0.0.2/32"] }),
  policy("p", {
    selector: "app == 'server'",
    inbound_rules: ["web", "old"].map((app) => ({ action: "allow", src_selector: `app == '${app}'` })),
  }),
];

/** Returns what the dataplane knows about `ADDRESS`. Checks that every order of the inputs gives the same result. */
function outcome(kvs: readonly KV[], sandboxes: readonly Sandbox[] = []) {
  const results = [false, true].flatMap((isReversed) =>
    [0, 1, 2].map((sandboxStep) => {
      const harness = new GraphHarness();
      const flush = (): void => harness.flush();
      const setSandboxes = (step: number): void => {
        if (step === sandboxStep) harness.graph.setSandboxes(sandboxes);
        flush();
      };
      harness.inSync();
      setSandboxes(0);
      harness.setState(BASE, flush);
      setSandboxes(1);
      harness.setState([...BASE, ...(isReversed ? kvs.toReversed() : kvs)], flush);
      setSandboxes(2);
      const { state } = harness;
      return {
        owners: state.endpointsWithAddress(ADDRESS).map(({ id }) => id.workload),
        admitted: ["web", "old"].filter((app) => state.ipSets.get(setId.selector(`app == '${app}'`))?.members.size),
        endpoints: state.workloadEndpoints.size,
        sandboxes: (state.sandboxes?.sandboxes ?? []).map(({ endpoint, isPublished }) => [endpoint, isPublished]),
      };
    }),
  );
  for (const result of results) assert.deepEqual(result, results[0]);
  return results[0];
}

const NOBODY = { owners: [], admitted: [], endpoints: 1 };
const WEB = { owners: ["shop/web"], admitted: ["web"], endpoints: 2 };
const OWN_NODE = node(HOST, "10.0.0.0/24");

describe("a local pod", () => {
  test("has no endpoint while it has neither an address nor a sandbox", () => {
    assert.deepEqual(outcome([pod("web", PENDING)]), { ...NOBODY, sandboxes: [] });
  });

  test("gets its sandbox's address in its own rules and in those of its neighbors", () => {
    assert.deepEqual(outcome([pod("web", PENDING)], [sandbox("web")]), { ...WEB, sandboxes: [["datastore", false]] });
  });

  test("is matched by selectors at the address of its second veth, which the datastore need not have", () => {
    const twoVeths = sandbox("web", {
      addresses: ["10.0.0.9"],
      otherVeths: { names: ["veth9"], addresses: [ADDRESS] },
    });
    const harness = new GraphHarness();
    harness.inSync();
    harness.graph.setSandboxes([twoVeths]);
    harness.setState([...BASE, pod("web", { ipv4_nets: ["10.0.0.9/32"] })]);
    harness.flush();
    const members = harness.state.ipSets.get(setId.selector("app == 'web'"))?.members ?? [];
    assert.deepEqual([...members].sort(), [`${ADDRESS}/32`, "10.0.0.9/32"]);
    assert.equal(harness.state.sandboxes?.sandboxes[0]?.isPublished, true);
  });

  test("is published once its status or an early address in its Node's pod CIDR has the address", () => {
    const published = { ...WEB, sandboxes: [["datastore", true]] };
    assert.deepEqual(outcome([pod("web")], [sandbox("web")]), published);
    assert.deepEqual(outcome([OWN_NODE, pod("web", EARLY)], [sandbox("web")]), published);
  });

  for (const [reason, fields, own] of [
    ["its agent cannot publish", PENDING, sandbox("web", { isUnpublishable: true })],
    ["Typha removes its early address", { ...EARLY, ipv4_nets: [] }, sandbox("web")],
  ] as const)
    test(`waits only for a rival if ${reason}`, () => {
      const waiting = { ...WEB, sandboxes: [["datastore", false]] };
      const annotations = new Map(fields.annotations).set(CONTESTED_ADDRESSES_ANNOTATION, "true");
      assert.deepEqual(outcome([pod("web", fields)], [own]), { ...WEB, sandboxes: [["datastore", true]] });
      assert.deepEqual(outcome([pod("old"), pod("web", fields)], [own]), waiting);
      assert.deepEqual(outcome([pod("web", { ...fields, annotations })], [own]), waiting);
    });

  test("gets no endpoint while another node owns the address in its status", () => {
    const disputed = { ...PENDING, annotations: labelMap({ [UNCONFIRMED_ADDRESSES_ANNOTATION]: "disputed" }) };
    assert.deepEqual(outcome([pod("web", disputed)], [sandbox("web")]), { ...NOBODY, sandboxes: [["none", false]] });
  });

  test("is not published while its status has the address of an earlier sandbox", () => {
    const stale = pod("web", { ipv4_nets: ["10.0.0.9/32"] });
    assert.deepEqual(outcome([stale], [sandbox("web")]), { ...WEB, sandboxes: [["datastore", false]] });
  });

  for (const [source, fields] of Object.entries({ status: {}, annotation: EARLY }))
    test(`replaces the previous owner of its address, but is not published by its ${source} while that pod remains`, () => {
      assert.deepEqual(outcome([OWN_NODE, pod("old"), pod("web", fields)], [sandbox("web")]), {
        ...WEB,
        sandboxes: [["datastore", false]],
      });
    });

  test("does not get the labels of an earlier pod with the same name", () => {
    for (const fields of [{}, { interface: "caliweb", addresses: ["10.0.0.6"] }])
      assert.deepEqual(outcome([pod("web")], [sandbox("web", { uid: "another", ...fields })]), {
        ...NOBODY,
        sandboxes: [["none", false]],
      });
  });

  test("is matched by name if the runtime records no UID", () => {
    assert.deepEqual(outcome([pod("web", PENDING)], [sandbox("web", { uid: "" })])?.owners, ["shop/web"]);
  });

  test("gets an endpoint without labels if it is a static pod without a mirror pod", () => {
    const due = sandbox("web", { isMirrorPodDue: true });
    assert.deepEqual(outcome([], [sandbox("web")]), { ...NOBODY, sandboxes: [["none", false]] });
    assert.deepEqual(outcome([], [due]), { ...WEB, admitted: [], sandboxes: [["synthetic", true]] });
    assert.deepEqual(outcome([pod("old")], [due]), { ...WEB, admitted: [], sandboxes: [["synthetic", false]] });
    assert.deepEqual(outcome([pod("web")], [due]), { ...WEB, sandboxes: [["datastore", true]] });
  });

  test("keeps its labels, but is not published, while its mirror pod is deleted", () => {
    const harness = new GraphHarness();
    harness.inSync();
    harness.graph.setSandboxes([sandbox("web", { isMirrorPodDue: true })]);
    for (const mirror of [[pod("web")], []]) {
      harness.setState([...BASE, ...mirror]);
      harness.flush();
      assert.equal(harness.state.ipSets.get(setId.selector("app == 'web'"))?.members.size, 1);
      assert.equal(harness.state.sandboxes?.sandboxes[0]?.isPublished, mirror.length > 0);
    }
  });

  test("has no endpoint without a mirror pod unless the scope covers its namespace, but keeps its labels", () => {
    const harness = new GraphHarness();
    const { state } = harness;
    harness.inSync();
    harness.graph.setSandboxes([sandbox("web", { isMirrorPodDue: true })]);
    for (const [kvs, endpoint, admitted] of [
      [[scope("other")], "none", 0],
      [[scope("shop")], "synthetic", 0],
      [[scope(), pod("web")], "datastore", 1],
      [[scope()], "none", 0],
      [[scope("other")], "none", 0],
      [[scope("shop")], "datastore", 1],
    ] as const) {
      harness.setState([...BASE, ...kvs]);
      harness.flush();
      assert.equal(state.sandboxes?.sandboxes[0]?.endpoint, endpoint);
      assert.equal(state.endpointsWithAddress(ADDRESS).length, endpoint === "none" ? 0 : 1);
      assert.equal(state.ipSets.get(setId.selector("app == 'web'"))?.members.size, admitted);
    }
  });

  test("loses its sandbox's address with the sandbox", () => {
    const harness = new GraphHarness();
    harness.inSync();
    harness.setState([...BASE, pod("web", PENDING)]);
    for (const sandboxes of [[sandbox("web")], []]) {
      harness.graph.setSandboxes(sandboxes);
      harness.flush();
      assert.equal(harness.state.endpointsWithAddress(ADDRESS).length, sandboxes.length);
    }
  });
});

describe("a container that is not a pod of the datastore", () => {
  const podman = sandbox("web", { workload: "web/web", uid: "" });

  test("keeps the endpoint that is declared for its address", () => {
    const key = {
      type: "WorkloadEndpoint",
      hostname: HOST,
      orchestrator: "cni",
      workload: "shop/web",
      endpoint: "eth0",
    };
    const declared = { ...pod("web"), key } as KV;
    assert.deepEqual(outcome([declared], [podman]), { ...WEB, sandboxes: [] });
    assert.deepEqual(outcome([declared], [sandbox("web")]), { ...WEB, sandboxes: [] });
    assert.deepEqual(outcome([pod("web")], [podman]), { ...WEB, sandboxes: [] });
  });

  test("does not take the endpoint of a pod with the same name", () => {
    const namesake = sandbox("web", { uid: "", interface: "veth9", addresses: ["10.88.0.2"] });
    assert.deepEqual(outcome([pod("web")], [namesake, sandbox("web")]), { ...WEB, sandboxes: [["datastore", true]] });
  });
});
