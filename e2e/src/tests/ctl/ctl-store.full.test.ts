/** Tests `bulrushctl get|apply|delete|initialize` against a directory, etcd and kube-apiserver. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { runCli } from "@bulrush/ctl/testing";
import { CALICO_CRD_V1, CALICO_V3, type Resource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { CRDS, REPOSITORY } from "../../harness/paths.ts";

interface Store {
  readonly env: Readonly<Record<string, string>>;
  /** Stores a cluster-scoped Calico policy without any defaulting, as kubectl or etcdctl would. */
  putRaw(policy: { kind: "GlobalNetworkPolicy"; metadata: { name: string }; spec: object }): Promise<unknown>;
  stop(): Promise<void>;
}

function directory(): Promise<Store> {
  const path = tempDirectory();
  const env = { BULRUSH_DATASTORE_DIR: path };
  return Promise.resolve({
    env,
    putRaw: (policy) => writeFile(join(path, "raw.json"), JSON.stringify({ apiVersion: CALICO_CRD_V1, ...policy })),
    stop: () => Promise.resolve(rmSync(path, { recursive: true })),
  });
}

async function etcd(): Promise<Store> {
  const server = await EtcdServer.start();
  return {
    env: { DATASTORE_TYPE: "etcdv3", ETCD_ENDPOINTS: server.endpoint },
    putRaw: (policy) =>
      server.ctl(
        "put",
        `/calico/resources/v3/projectcalico.org/globalnetworkpolicies/${policy.metadata.name}`,
        JSON.stringify({ apiVersion: CALICO_V3, ...policy }),
      ),
    stop: () => server.stop(),
  };
}

async function kubernetes(): Promise<Store> {
  const server = await KubeServer.start();
  await server.admin.installCrds(join(CRDS, "crd.projectcalico.org"));
  await server.admin.createNamespace("shop");
  return {
    env: { DATASTORE_TYPE: "kubernetes", KUBECONFIG: server.kubeconfig },
    putRaw: (policy) => server.admin.create({ apiVersion: CALICO_CRD_V1, ...policy }),
    stop: () => server.stop(),
  };
}

function tier(order: number): object {
  return { apiVersion: CALICO_V3, kind: "Tier", metadata: { name: "t" }, spec: { order, defaultAction: "Pass" } };
}

const POLICY = {
  apiVersion: CALICO_V3,
  kind: "NetworkPolicy",
  metadata: { name: "t.web", namespace: "shop", labels: { team: "shop" }, annotations: { why: "because" } },
  spec: { tier: "t", order: 1.5, selector: "app == 'web'", ingress: [{ action: "Allow", protocol: "TCP" }] },
};
const SET = {
  apiVersion: CALICO_V3,
  kind: "GlobalNetworkSet",
  metadata: { name: "s" },
  spec: { nets: ["10.0.0.0/8"] },
};
const POOL = { apiVersion: CALICO_V3, kind: "IPPool", metadata: { name: "p" }, spec: { cidr: "10.1.0.0/16" } };
const ALL = [tier(7), POLICY, SET, POOL];

function ipam(kind: string, name: string, spec: object): object {
  return { apiVersion: CALICO_V3, kind, metadata: { name }, spec };
}

/** IPAM resources for a block with one allocated address. */
const IPAM_RESOURCES = [
  ipam("IPAMBlock", "10-1-0-0-30", {
    cidr: "10.1.0.0/30",
    affinity: "host:n1",
    allocations: [0, null, null, null],
    unallocated: [1, 2, 3],
    attributes: [{ handle_id: "h1", secondary: { node: "n1" } }],
    strictAffinity: false,
  }),
  ipam("IPAMHandle", "h1", { handleID: "h1", block: { "10.1.0.0/30": 1 } }),
  ipam("IPAMConfig", "default", { strictAffinity: true, autoAllocateBlocks: true }),
];

function manifest(...objects: readonly object[]): string {
  return JSON.stringify({ apiVersion: "v1", kind: "List", items: objects });
}

function items(out: string): readonly Resource[] {
  return (JSON.parse(out) as { items: readonly Resource[] }).items;
}

/** Exports the test resources from a datastore, without built-in tiers or server-assigned metadata. */
async function contents(env: Store["env"]): Promise<readonly unknown[]> {
  const kinds = "tiers,networkpolicies,globalnetworksets,ippools,ipamblocks,blockaffinities,ipamhandles,ipamconfigs";
  const { code, out, err } = await runCli(["get", kinds, "-A", "--export", "-o", "json"], "", env);
  assert.equal(code, 0, err);
  return items(out)
    .filter(({ kind, metadata }) => kind !== "Tier" || metadata.name === "t")
    .map(({ kind, metadata: { labels = {}, annotations = {}, ...metadata }, spec }) => ({
      kind,
      metadata: { ...metadata, labels, annotations },
      spec,
    }));
}

async function move(kinds: string, from: Store, to: Store): Promise<void> {
  const exported = await runCli(["get", kinds, "-A", "--export", "-o", "yaml"], "", from.env);
  assert.equal(exported.code, 0, exported.err);
  const applied = await runCli(["apply", "-f", "-"], exported.out, to.env);
  assert.equal(applied.code, 0, applied.err);
}

async function isReady(env: Store["env"]): Promise<unknown> {
  const { out } = await runCli(["get", "clusterinformation", "default", "-o", "json"], "", env);
  return (JSON.parse(out) as { spec: { datastoreReady?: boolean } }).spec.datastoreReady;
}

const STORES = { directory, etcd, kubernetes } as const;

/** Datastores are started once and shared between tests, because etcd and kube-apiserver take seconds to start. */
const started = new Map<keyof typeof STORES, Promise<Store>>();
after(async () => {
  for (const store of started.values()) await (await store).stop();
});

function getStore(title: keyof typeof STORES): Promise<Store> {
  let store = started.get(title);
  if (store === undefined) started.set(title, (store = STORES[title]()));
  return store;
}

for (const title of ["directory", "etcd", "kubernetes"] as const) {
  describe(`bulrushctl on ${title}`, { skip: title === "directory" ? false : skipWithoutKube() }, () => {
    let store: Store;
    before(async () => {
      store = await getStore(title);
    });
    const run = (args: readonly string[], input = "") => runCli(args, input, store.env);

    test("initialize is idempotent", async () => {
      const first = await run(["initialize", "--cluster-type", "lab"]);
      assert.equal(first.code, 0, first.err);
      assert.match(first.out, /^The datastore is initialized, cluster [0-9a-f]{32}, ready\n$/);
      assert.deepEqual(await run(["initialize"]), first);
      const { out } = await run(["get", "tiers", "-o", "name"]);
      assert.equal(out, "tiers/default\ntiers/kube-admin\ntiers/kube-baseline\n");
    });

    test("creates, updates and deletes resources, and skips unchanged resources", async () => {
      const names = ["tiers/t", "ippools/p", "networkpolicies/shop/t.web", "globalnetworksets/s"];
      const expectedOutput = (actions: readonly string[]): string =>
        names.map((name, i) => `${name} ${actions[i]}\n`).join("");
      const apply = async (order: number): Promise<string> => {
        const { out, err } = await run(["apply", "-f", "-"], manifest(tier(order), POLICY, SET, POOL));
        assert.equal(err, "");
        return out;
      };
      assert.equal(await apply(7), expectedOutput(["created", "created", "created", "created"]));
      assert.equal(await apply(7), expectedOutput(["unchanged", "unchanged", "unchanged", "unchanged"]));
      assert.equal(await apply(8), expectedOutput(["configured", "unchanged", "unchanged", "unchanged"]));
      const { code, out } = await run(["get", "np", "-n", "shop"]);
      assert.deepEqual(
        [code, out],
        [0, "NAME    TIER   ORDER   TYPES     SELECTOR\nt.web   t      1.5     Ingress   app == 'web'\n"],
      );
      const refused = await run(["delete", "tier", "t"]);
      assert.equal(refused.code, 1);
      assert.match(refused.err, /still has 1 policy/);
      const deleted = await run(["delete", "-f", "-"], manifest(...ALL));
      assert.deepEqual([deleted.code, deleted.err], [0, ""]);
      assert.deepEqual(await contents(store.env), []);
      assert.equal((await run(["delete", "ippool", "p"])).code, 1);
      assert.equal((await run(["delete", "ippool", "p", "--ignore-not-found"])).code, 0);
    });

    test("rollback restores the spec and the metadata, and deletes a new policy", async () => {
      const policy = (name: string, order: number, labels: object) => ({
        apiVersion: CALICO_V3,
        kind: "GlobalNetworkPolicy",
        metadata: { name, labels },
        spec: { order },
      });
      const exported = async () => JSON.parse((await run(["get", "gnp", "--export", "-o", "json"])).out) as unknown;
      await run(["apply", "-f", "-"], manifest(policy("edited", 1, { a: "old" })));
      const before = await exported();
      const trial = manifest(policy("edited", 2, { b: "new" }), policy("new", 2, {}));
      await run(["apply", "-f", "-", "--confirm-within", "1h"], trial);
      assert.match((await run(["rollback"])).out, /edited restored\n.*new deleted\n$/);
      assert.deepEqual(await exported(), before);
      assert.equal((await run(["delete", "gnp", "edited"])).code, 0);
    });

    test("apply rejects a resource that was modified since it was read", async () => {
      assert.equal((await run(["apply", "-f", "-"], manifest(SET))).code, 0);
      const [read] = [JSON.parse((await run(["get", "gns", "s", "-o", "json"])).out) as Resource];
      const changed = { ...SET, spec: { nets: ["10.2.0.0/16"] } };
      assert.equal((await run(["apply", "-f", "-"], manifest(changed))).out, "globalnetworksets/s configured\n");
      const { code, err } = await run(
        ["apply", "-f", "-"],
        JSON.stringify({ ...read, spec: { nets: ["10.3.0.0/16"] } }),
      );
      assert.equal(code, 1);
      assert.match(err, /^error: globalnetworksets\/s: .*get the latest version and retry/);
      assert.deepEqual((JSON.parse((await run(["get", "gns", "s", "-o", "json"])).out) as Resource).spec, changed.spec);
      assert.equal((await run(["delete", "gns", "s"])).code, 0);
    });

    test("apply refuses a pool that overlaps a stored pool or another pool in the input", async () => {
      const pool = (name: string, cidr: string) => ({ ...POOL, metadata: { name }, spec: { cidr } });
      const stored = [POOL, pool("six", "fd00:1::/48")];
      assert.equal((await run(["apply", "-f", "-"], manifest(...stored))).code, 0);
      const before = await contents(store.env);
      for (const [pools, other] of [
        [[pool("new", "10.1.1.0/24")], "p"],
        [[pool("new", "10.0.0.0/8")], "p"],
        [[pool("new", "10.1.0.0/16")], "p"],
        [[pool("new", "fd00:1:0:1::/64")], "six"],
        [[pool("a", "10.2.0.0/16"), pool("new", "10.2.3.0/24")], "a"],
      ] as const) {
        for (const flags of [[], ["--dry-run"]]) {
          const { code, out, err } = await run(["apply", "-f", "-", ...flags], manifest(SET, ...pools));
          assert.deepEqual([code, out], [1, ""]);
          assert.ok(err.includes(`IPPool new: spec.cidr: This pool overlaps IPPool "${other}"`), err);
        }
      }
      assert.deepEqual(await contents(store.env), before);
      const accepted = manifest({ ...POOL, spec: { ...POOL.spec, disabled: true } }, pool("next", "10.2.0.0/16"));
      assert.equal((await run(["apply", "-f", "-"], accepted)).out, "ippools/p configured\nippools/next created\n");
      assert.equal((await run(["delete", "ippool", "p", "six", "next"])).code, 0);
    });

    test("apply refuses a new policy in a missing tier, but updates one that is already stored", async () => {
      const { code, out, err } = await run(["apply", "-f", "-"], manifest(SET, POLICY));
      assert.deepEqual([code, out], [1, ""]);
      assert.match(err, /NetworkPolicy shop\/t\.web: spec\.tier: Tier "t" does not exist/);
      assert.deepEqual(await contents(store.env), []);
      assert.equal((await run(["apply", "-f", "-"], manifest(tier(1)))).code, 0);
      assert.equal((await run(["apply", "-f", "-"], manifest(POLICY))).code, 0);
      assert.equal((await run(["delete", "tier", "t", "--force"])).code, 0);
      const edited = (spec: object): string => manifest({ ...POLICY, spec: { ...POLICY.spec, ...spec } });
      assert.equal((await run(["apply", "-f", "-"], edited({ order: 2 }))).code, 0);
      assert.equal((await run(["apply", "-f", "-"], edited({ tier: "other" }))).code, 1);
      assert.equal((await run(["delete", "-f", "-"], manifest(POLICY))).code, 0);
    });

    test("a policy stored without types applies in both directions, also after get and apply", async () => {
      const spec = { ingress: [{ action: "Allow" }] };
      await store.putRaw({ kind: "GlobalNetworkPolicy", metadata: { name: "raw" }, spec });
      const endpoint = { node: "n", interfaceName: "eth0", expectedIPs: ["192.0.2.1"] };
      const host = manifest({ apiVersion: CALICO_V3, kind: "HostEndpoint", metadata: { name: "h" }, spec: endpoint });
      assert.equal((await run(["apply", "-f", "-"], host)).code, 0);
      const flow = ["--from", "hostendpoint:n/h", "--to", "198.51.100.1", "-p", "80", "-o", "json"];
      // The end of the tier denies only if the policy selects the endpoint for egress.
      assert.match((await run(["explain", "--live", ...flow])).out, /"tier": "default"/);
      const { out } = await run(["get", "gnp", "raw", "-o", "yaml"]);
      assert.match(out, /types:\s+- Ingress\s+- Egress/);
      const copy = await directory();
      assert.equal((await runCli(["apply", "-f", "-"], out, copy.env)).code, 0);
      assert.match((await runCli(["get", "gnp", "raw"], "", copy.env)).out, /Ingress,Egress/);
      assert.equal((await run(["delete", "gnp", "raw"])).code, 0);
      assert.equal((await run(["delete", "-f", "-"], host)).code, 0);
    });

    test("the output of get all is valid input, and applying it changes nothing", async () => {
      const labels = { a: "y", b: "on", c: "1e3", d: "007", e: "null" };
      const metadata = { name: "n1", namespace: "shop", labels };
      const affinity = { node: "n1", cidr: "10.1.0.0/30", state: "confirmed" };
      const calico = [
        ...ALL,
        ...IPAM_RESOURCES,
        ipam("BlockAffinity", "n1-10-1-0-0-30", affinity),
        ipam("FelixConfiguration", "default", { logSeverityScreen: "Info" }),
        { ...SET, kind: "NetworkSet", metadata },
      ];
      const native = [
        { apiVersion: "v1", kind: "Node", metadata: { name: "n1", labels } },
        { apiVersion: "v1", kind: "ServiceAccount", metadata },
        { apiVersion: "v1", kind: "Service", metadata, spec: { ports: [{ port: 80 }] } },
        { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", metadata, addressType: "IPv4", endpoints: [] },
        { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec: { podSelector: {} } },
        {
          apiVersion: "v1",
          kind: "Pod",
          metadata,
          spec: { nodeName: "n1", serviceAccountName: "n1", containers: [{ name: "c", image: "i" }] },
        },
      ];
      const others = title === "etcd" ? [ipam("Node", "n1", {})] : native;
      const written = await run(["apply", "-f", "-"], manifest(...calico, ...others));
      assert.equal(written.code, 0, written.err);
      for (const flags of [["yaml"], ["json"], ["yaml", "--export"]]) {
        const { out } = await run(["get", "all", "-A", "-o", ...flags]);
        const validated = await run(["validate", "-f", "-"], out);
        assert.equal(validated.code, 0, validated.err);
        const applied = await run(["apply", "-f", "-"], out);
        assert.equal(applied.code, 0, applied.err);
        assert.deepEqual(applied.out.match(/.* (created|configured)$/gm), null);
        assert.equal(applied.out.match(/^nodes.*\/n1 /gm)?.length, 1);
      }
      const deleted = await run(["delete", "-f", "-"], manifest(...calico, ...others));
      assert.equal(deleted.code, 0, deleted.err);
    });

    test("apply writes nothing if any resource is invalid", async () => {
      const invalid = { ...SET, spec: { nets: ["10.0.0.0/99"] } };
      const { code, out, err } = await run(["apply", "-f", "-"], manifest(POOL, invalid));
      assert.deepEqual([code, out], [1, ""]);
      assert.match(err, /GlobalNetworkSet s: spec\.nets\[0\]/);
      assert.deepEqual(await contents(store.env), []);
    });
  });
}

describe("a move with get --export and apply", { skip: skipWithoutKube() }, () => {
  const stores: Store[] = [];
  let kube: Store;
  let etcdStore: Store;
  before(async () => {
    [kube, etcdStore] = [await getStore("kubernetes"), await getStore("etcd")];
  });
  after(async () => {
    for (const store of stores) await store.stop();
  });

  test("copies all resources from a directory through etcd and Kubernetes to another directory", async () => {
    const from = await directory();
    const destination = await directory();
    stores.push(from, destination);
    assert.equal((await runCli(["apply", "-f", "-"], manifest(...ALL, ...IPAM_RESOURCES), from.env)).code, 0);
    const before = await contents(from.env);
    await move("calico,nodes,workloadendpoints,profiles", from, etcdStore);
    await move("calico", etcdStore, kube);
    await move("all", kube, destination);
    assert.equal(await isReady(destination.env), true);
    // The etcd and Kubernetes datastores store each policy with a tier label.
    const labeled = before.map((resource) => {
      const { kind, metadata } = resource as Resource;
      if (kind !== "NetworkPolicy") return resource;
      return {
        ...(resource as object),
        metadata: { ...metadata, labels: { ...metadata.labels, "projectcalico.org/tier": "t" } },
      };
    });
    assert.deepEqual(await contents(destination.env), labeled);
  });

  test("a copy of a directory gives agents the same data, including pod addresses", async () => {
    const [from, to] = [await directory(), await directory()];
    stores.push(from, to);
    const shop = join(REPOSITORY, "packages/addons/ctl/testdata/shop");
    assert.equal((await runCli(["apply", "-f", shop], "", from.env)).code, 0);
    await move("all", from, to);
    const convert = async ({ env }: Store) =>
      (await runCli(["debug", "convert", "-f", env["BULRUSH_DATASTORE_DIR"] ?? ""])).out;
    assert.match(await convert(from), /ipv4_nets/);
    assert.equal(await convert(to), await convert(from));
  });
});
