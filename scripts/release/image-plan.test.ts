import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { type Cluster, type Node, parseOptions, plan } from "./image-plan.mjs";

const ROOT = join(import.meta.dirname, "../..");
const REGISTRY = "--registry=example.com/team";
const TAG = "1.2.3-20300405T060708";

function node(arch: string, labels: Record<string, string> = {}, providerID = ""): Node {
  return {
    metadata: { labels: { "kubernetes.io/os": "linux", "kubernetes.io/arch": arch, ...labels } },
    spec: { providerID },
  };
}

function planFor(line: string, builder: string, cluster?: Cluster, now = new Date("2030-04-05T06:07:08.009Z")) {
  const readCluster = (): Cluster => cluster ?? assert.fail("The cluster was read");
  const result = plan(parseOptions(line.split(" ")), { builder, version: "1.2.3", now, scratch: "/s", readCluster });
  const lines = result.commands.map((command) => command.join(" "));
  const isBuild = (each: string): boolean => each.startsWith(`${builder} build `);
  const deliveries = lines.filter((each) => !isBuild(each) && each.includes("bulrush-agent"));
  return { ...result, builds: lines.filter(isBuild), deliveries };
}

const ARM: Cluster = { context: "prod", nodes: [node("arm64"), node("amd64", { "kubernetes.io/os": "windows" })] };
const MIXED: Cluster = { context: "prod", nodes: [node("arm64"), node("amd64"), node("arm64")] };
const KIND: Cluster = { context: "renamed", nodes: [node("arm64", {}, "kind://docker/dev/dev-control-plane")] };

test("builds each image for the platform of the Linux nodes, and pushes it under the printed tag", () => {
  const { builds, deliveries, install } = planFor(REGISTRY, "docker", ARM);
  assert.deepEqual(
    builds.map((line) => /--platform=(\S+) --target=(\S+)/.exec(line)?.slice(1).join(" ")),
    ["linux/arm64 typha", "linux/arm64 agent", "linux/arm64 bgp"],
  );
  assert.doesNotMatch(builds.join(), /--layers|--ignorefile|BUILDPLATFORM/);
  assert.deepEqual(deliveries, [`docker push example.com/team/bulrush-agent:${TAG}`]);
  assert.ok(install.endsWith(`image.repository=example.com/team,image.tag=${TAG}`), install);
});

test("gives a later build another tag", () => {
  assert.notEqual(
    planFor(REGISTRY, "docker", ARM, new Date(0)).upgrade,
    planFor(REGISTRY, "docker", ARM, new Date(1000)).upgrade,
  );
});

test("pushes one index for a cluster with both architectures", () => {
  const image = "example.com/team/bulrush-agent:t";
  assert.deepEqual(planFor(`${REGISTRY} --tag=t`, "docker", MIXED).deliveries, [
    `docker push ${image}-amd64`,
    `docker push ${image}-arm64`,
    `docker buildx imagetools create --tag=${image} ${image}-amd64 ${image}-arm64`,
  ]);
  assert.deepEqual(planFor(`${REGISTRY} --tag=t --plain-http`, "podman", MIXED).deliveries, [
    `podman manifest create ${image}-list`,
    `podman manifest add ${image}-list containers-storage:${image}-amd64`,
    `podman manifest add ${image}-list containers-storage:${image}-arm64`,
    `podman manifest push --all --rm --tls-verify=false ${image}-list docker://${image}`,
  ]);
});

test("loads the images into the local cluster of the current context", () => {
  const [image, archive] = ["localhost/bulrush-agent:t", "/s/bulrush-agent.tar"];
  const minikube = { context: "a", nodes: [node("amd64", { "minikube.k8s.io/name": "lab" })] };
  const k3d = { context: "k3d-my-lab", nodes: [node("amd64")] };
  const cases: [builder: string, cluster: Cluster, save: string, load: string, values: string | undefined][] = [
    ["docker", KIND, `save --output=${archive} ${image}`, `kind load image-archive ${archive} --name=dev`, "kind"],
    [
      "podman",
      minikube,
      `save --output=${archive} ${image}`,
      `minikube image load ${archive} --profile=lab`,
      undefined,
    ],
    [
      "buildah",
      k3d,
      `push ${image} docker-archive:${archive}:${image}`,
      `k3d image import ${archive} --cluster=my-lab`,
      "k3s",
    ],
  ];
  for (const [builder, cluster, save, load, values] of cases) {
    const { deliveries, install } = planFor("--load --tag=t", builder, cluster);
    assert.deepEqual(deliveries, [`${builder} ${save}`, load]);
    assert.equal(/values\/(\w+)\.yaml/.exec(install)?.[1], values);
    for (const path of install.match(/deploy\/\S+/g) ?? []) assert.ok(existsSync(join(ROOT, path)), path);
  }
});

const REFUSED: readonly [line: string, message: RegExp, cluster?: Cluster][] = [
  ["--dry-run", /either --registry/],
  [`--load ${REGISTRY}`, /either --registry/],
  ["--registry=user/bulrush", /--registry/],
  ["--load --builder=kaniko", /--builder/],
  ["--load --tag=a,b=c", /--tag/],
  ["--load --platforms=linux/s390x", /--platforms/],
  ["--load", /"prod" is not a cluster of kind/, ARM],
  ["--load --platforms=linux/amd64,linux/arm64", /one platform/, KIND],
  [REGISTRY, /no linux\/amd64 or linux\/arm64 node/, { context: "empty", nodes: [] }],
];
for (const [line, message, cluster] of REFUSED)
  test(`refuses to build images with ${line}`, () => assert.throws(() => planFor(line, "docker", cluster), message));

test("prints the README's install command", () => {
  const { install } = planFor("--registry=registry.example.com/bulrush --platforms=linux/amd64 --tag=TAG", "docker");
  assert.ok(readFileSync(join(ROOT, "README.md"), "utf8").includes(`\n   ${install}\n`));
});

test("runs without node_modules, skips a stopped Docker, and prints no install command after a failure", async () => {
  const [clone, bin] = [tempDirectory(), tempDirectory()];
  for (const path of ["package.json", "scripts"]) cpSync(join(ROOT, path), join(clone, path), { recursive: true });
  writeFileSync(join(bin, "docker"), "#!/bin/sh\nexit 1", { mode: 0o755 });
  writeFileSync(join(bin, "podman"), '#!/bin/sh\necho "ran $1"; [ "$1" != "$FAILING" ]', { mode: 0o755 });
  const args = [join(clone, "scripts/images.mjs"), REGISTRY, "--platforms=linux/amd64"];
  const run = (FAILING: string) =>
    execa(process.execPath, args, { extendEnv: false, env: { PATH: bin, FAILING }, reject: false });

  const passed = await run("");
  assert.match(passed.stdout, /^helm install .*$/);
  assert.equal(passed.stderr.match(/^ran push$/gm)?.length, 3);
  const failed = await run("push");
  assert.deepEqual([failed.exitCode, failed.stdout], [1, ""]);
  assert.match(failed.stderr, /error: podman push failed/);
});
