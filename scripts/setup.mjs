#!/usr/bin/env node
// Installs Node 24 and all npm packages into node_modules. With --debian, also installs the programs that tests need.
// Must run on Node 20. Skips the package installation if the lockfile and package manifests are unchanged.
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

export const ROOT = dirname(dirname(fileURLToPath(import.meta.url)));
const PNPM = "12.21.0";
const STAMP = join(ROOT, "node_modules", ".bulrush-stamp");
/** npm writes this file when it installs into node_modules, which leaves a tree that pnpm did not make. */
const NPM_LOCKFILE = join(ROOT, "node_modules", ".package-lock.json");
const BINS = [
  "node",
  "pnpm",
  "tsc",
  "oxlint",
  "biome",
  "knip",
  "bulrush-typha",
  "bulrush-manager",
  "bulrush-agent",
  "bulrushctl",
];

/** Programs that the tests call, with the Debian package of each. */
const PROGRAMS = {
  "/usr/lib/cni/bridge": "containernetworking-plugins",
  busybox: "busybox",
  ethtool: "ethtool",
  ip: "iproute2",
  iptables: "iptables",
  nft: "nftables",
  openssl: "openssl",
  sysctl: "procps",
  unshare: "util-linux",
};
const E2E_PROGRAMS = {
  ...PROGRAMS,
  chromium: "chromium",
  curl: "curl",
  git: "git",
  jq: "jq",
  "/usr/share/bash-completion/bash_completion": "bash-completion",
};
const VM_PROGRAMS = {
  ...PROGRAMS,
  depmod: "kmod",
  mke2fs: "e2fsprogs",
  mmdebstrap: "mmdebstrap",
  "qemu-system-aarch64": "qemu-system-arm",
  "qemu-system-x86_64": "qemu-system-x86",
  // The libraries of ipvsadm, which is only unpacked.
  "/lib/x86_64-linux-gnu/libnl-genl-3.so.200": "libnl-genl-3-200",
  "/usr/lib/x86_64-linux-gnu/libpopt.so.0": "libpopt0",
};

const BIRD = join(ROOT, "node_modules", ".cache", "bird2");

/** Debian leaves the sbin directories out of a regular user's PATH. */
export const SYSTEM_PATH = `${process.env.PATH ?? ""}:/usr/sbin:/sbin:${BIRD}/usr/sbin`;

function log(text) {
  process.stderr.write(`setup: ${text}\n`);
}

function manifests() {
  const packages = ["packages", "packages/lib", "packages/addons"].flatMap((parent) =>
    readdirSync(join(ROOT, parent)).map((name) => join(parent, name)),
  );
  const dirs = ["", "proto", "e2e", ...packages];
  return dirs.map((dir) => join(ROOT, dir, "package.json")).filter((file) => existsSync(file));
}

function stamp() {
  const hash = createHash("sha256");
  for (const file of [join(ROOT, "pnpm-lock.yaml"), join(ROOT, "pnpm-workspace.yaml"), ...manifests()])
    hash.update(file.slice(ROOT.length)).update("\0").update(readFileSync(file)).update("\0");
  return hash.digest("hex");
}

function isReady(expectedStamp) {
  if (!existsSync(STAMP) || readFileSync(STAMP, "utf8") !== expectedStamp) return false;
  return BINS.every((bin) => existsSync(join(ROOT, "node_modules", ".bin", bin)));
}

/** Empties node_modules, except for the cache of downloaded and compiled tools. */
function removePackages() {
  const modules = join(ROOT, "node_modules");
  for (const name of readdirSync(modules))
    if (name !== ".cache") rmSync(join(modules, name), { recursive: true, force: true });
}

/** Installs the npm packages and Node into node_modules. Returns false if they were already up to date. */
function installPackages() {
  if (existsSync(NPM_LOCKFILE)) removePackages();
  const expectedStamp = stamp();
  if (isReady(expectedStamp)) return false;
  log("installing packages and Node 24 into node_modules (about 15 s)");
  rmSync(STAMP, { force: true });
  const result = spawnSync("npx", ["--yes", `pnpm@${PNPM}`, "install", "--frozen-lockfile"], {
    cwd: ROOT,
    stdio: ["ignore", "ignore", "pipe"],
    encoding: "utf8",
  });
  if (result.status !== 0) {
    const detail =
      result.error === undefined ? result.stderr.trim().split("\n").slice(-8).join("\n") : String(result.error);
    log(`'npx pnpm@${PNPM} install' failed. Check access to the npm registry. Output:\n${detail}`);
    process.exit(1);
  }
  mkdirSync(dirname(STAMP), { recursive: true });
  writeFileSync(STAMP, expectedStamp);
  if (!isReady(expectedStamp)) {
    const missing = BINS.filter((bin) => !existsSync(join(ROOT, "node_modules", ".bin", bin)));
    log(`the installation lacks ${missing.join(", ")}; is this Linux on x64 or arm64?`);
    process.exit(1);
  }
  return true;
}

function hasProgram(name) {
  return SYSTEM_PATH.split(":").some((dir) => dir !== "" && existsSync(resolve(dir, name)));
}

/** Installs the Debian packages of missing programs. Without root, prints the command instead. */
function installPrograms(programs) {
  const missing = Object.keys(programs).filter((name) => !hasProgram(name));
  if (missing.length === 0) return;
  const packages = [...new Set(missing.map((name) => programs[name]))];
  if (process.getuid?.() !== 0 || !hasProgram("apt-get")) {
    log(`missing programs: ${missing.join(", ")}. Install them: apt-get install ${packages.join(" ")}`);
    return;
  }
  log(`installing Debian packages: ${packages.join(" ")}`);
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const options = { stdio: ["ignore", "ignore", "inherit"], env };
  try {
    execFileSync("apt-get", ["update", "-qq"], options);
    execFileSync("apt-get", ["install", "-y", "-qq", "--no-install-recommends", ...packages], options);
  } catch {
    log(`apt-get failed; the tests that need ${missing.join(", ")} cannot run`);
  }
}

/** Unpacks BIRD and installs its libraries. Installing the package would start a routing daemon on this machine. */
function unpackBird() {
  if (spawnSync("bird", ["--version"], { env: { PATH: SYSTEM_PATH } }).status === 0) return;
  log("unpacking the Debian package bird2 into node_modules");
  mkdirSync(BIRD, { recursive: true });
  const script = `apt-get update -qq; rm -f *.deb; apt-get download -qq bird2 && dpkg-deb --extract *.deb . &&
    { usr/sbin/bird --version || apt-get satisfy -y -qq --no-install-recommends "$(dpkg-deb --field *.deb Depends)"; }`;
  const env = { ...process.env, DEBIAN_FRONTEND: "noninteractive" };
  const { status, stderr } = spawnSync("sh", ["-c", script], { cwd: BIRD, env, encoding: "utf8" });
  if (status === 0) return;
  rmSync(BIRD, { recursive: true });
  log(`the tests that need BIRD 2 cannot run: ${stderr.trim()}`);
}

/** Builds kube-apiserver and etcd unless they are cached. Without Go, the tests that need them are skipped. */
function buildKube() {
  if (!hasProgram("go")) {
    log("Go is not installed; the tests that need kube-apiserver or etcd cannot run");
    return;
  }
  if (spawnSync("npm", ["run", "--silent", "setup:kube"], { cwd: ROOT, stdio: "inherit" }).status !== 0)
    process.exit(1);
}

/**
 * Installs Node and the npm packages; returns false if they were up to date. `debian` adds the system programs that the
 * tests call. `e2e` also installs Chromium and builds kube-apiserver and etcd. `vm` also installs QEMU. `demo` adds
 * only openssl.
 */
export function setup({ debian = false, e2e = false, vm = false, demo = false } = {}) {
  const installed = installPackages();
  if (vm) installPrograms(VM_PROGRAMS);
  else if (debian) installPrograms(e2e ? E2E_PROGRAMS : PROGRAMS);
  else if (demo) installPrograms({ openssl: PROGRAMS.openssl });
  if (debian) unpackBird();
  if (e2e) buildKube();
  return installed;
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  const installed = setup({ debian: process.argv.includes("--debian") });
  log(installed ? "done" : "already up to date");
}
