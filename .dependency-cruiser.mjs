/** Import rules, checked by `npm run check`. They cover static, dynamic, relative and type-only imports. */
import { readFileSync } from "node:fs";

/** Packages from the lowest layer to the highest. A package imports only from lower layers. */
const LAYERS = [
  ["base", "ip"],
  ["config", "netlink", "selector"],
  ["model", "nftables", "runtime"],
  ["convert", "kube", "proto"],
  ["calc", "datastore", "fleet", "sync-client"],
  ["server-runtime"],
  // Typha only fans out, so neither it nor anything that it imports may evaluate or analyze policy.
  ["typha", "verdict"],
  ["analysis", "dataplane"],
  ["agent", "bgp", "console", "ctl", "manager"],
];

/** Folders and files of `src` from the lowest to the highest, for packages that have layers of their own. */
const FOLDER_LAYERS = {
  agent: [
    ["boot-time.ts", "errors.ts", "listener.ts", "thread-pool.ts"],
    ["heap", "ipam", "state", "status"],
    ["source"],
    ["flows", "graph", "network", "tunnel"],
    ["config", "report"],
    ["pipeline"],
    ["api"],
    ["admin", "cleanup", "sandbox", "startup-taint.ts"],
    ["mode"],
    ["agent.ts"],
    ["daemon.ts"],
  ],
  convert: [
    ["item"],
    ["fail-closed", "kubernetes"],
    ["rollback"],
    ["v1"],
    ["budget", "hosts"],
    ["boundary"],
    ["store"],
  ],
  dataplane: [
    ["config"],
    ["api"],
    ["kernel"],
    ["core"],
    ["features/policy", "features/protection", "features/sysctls"],
    ["features/domain-names", "features/flow-evaluation", "features/qos", "features/routes"],
    [
      "features/address-reuse",
      "features/control-path",
      "features/endpoint-status",
      "features/flow-log",
      "features/overlay",
      "features/pod-discovery",
      "features/revocation",
    ],
    ["features/iptables", "features/shadow", "features/wireguard"],
    ["cleanup", "loop", "preflight"],
    ["worker"],
  ],
  datastore: [["api"], ["manifest", "syncer"], ["drivers"]],
  typha: [
    ["cache"],
    ["server"],
    ["auth", "config", "scope"],
    ["bgp", "pipeline"],
    ["rebalance", "scale"],
    ["fleet", "startup-taint"],
    ["admin", "webhook"],
    ["daemon"],
  ],
};

/** Code without I/O. `.oxlintrc.json` bans clocks, timers and randomness in the same folders. */
const PURE = JSON.parse(readFileSync(new URL(".oxlintrc.json", import.meta.url), "utf8"))
  .overrides.find(({ rules }) => Array.isArray(rules["no-restricted-globals"]))
  .files.map((glob) => `^${glob.replace("**", "")}`);

const TEST_CODE = ["\\.test\\.tsx?$", "/testing/", "/bench/", "^packages/lib/testkit/", "^e2e/", "^scripts/"];
const WORKSPACE = "^(packages/(?:lib/|addons/)?[^/]+|proto|e2e)/";

const packagePath = (name) => (name === "proto" ? "^proto/" : `^packages/(lib/|addons/)?${name}/`);

/** Returns one rule per member of `layers`, which forbids imports from its own layer and from higher ones. */
function layerRules(name, layers, pathOf) {
  return layers.flatMap((layer, index) =>
    layer.map((member) => ({
      name,
      from: { path: pathOf(member), pathNot: TEST_CODE },
      to: { path: layers.slice(index).flat().map(pathOf), pathNot: pathOf(member) },
    })),
  );
}

const rules = [
  ...layerRules("package-layers", LAYERS, packagePath),
  ...Object.entries(FOLDER_LAYERS).flatMap(([name, layers]) =>
    layerRules("folder-layers", layers, (member) => `${packagePath(name)}src/${member}(/|$)`),
  ),
  // This includes test code, so that the core builds and passes its tests without the folder.
  { name: "add-on-in-core", from: { path: "^(packages/(?!addons/)|proto/)" }, to: { path: "^packages/addons/" } },
  {
    name: "library-imports-outside-lib",
    from: { path: "^packages/lib/", pathNot: TEST_CODE },
    to: { path: WORKSPACE, pathNot: "^packages/lib/" },
  },
  {
    name: "package-without-layer",
    from: {},
    to: { path: "^packages/", pathNot: [...LAYERS.flat().map(packagePath), ...TEST_CODE] },
  },
  {
    name: "relative-import-across-packages",
    from: { path: WORKSPACE },
    to: { path: WORKSPACE, pathNot: "^$1/", dependencyTypes: ["local"] },
  },
  { name: "e2e-in-script", from: { path: "^scripts/", pathNot: "\\.test\\.ts$" }, to: { path: "^e2e/" } },
  { name: "test-code-in-production", from: { pathNot: TEST_CODE }, to: { path: TEST_CODE } },
  {
    name: "io-in-pure-code",
    from: { path: PURE, pathNot: TEST_CODE },
    to: { dependencyTypes: ["core"], pathNot: "^(crypto|zlib)$" },
  },
  {
    name: "client-node-on-every-node",
    from: { pathNot: [...["kube", "server-runtime", "typha", "manager", "ctl"].map(packagePath), ...TEST_CODE] },
    to: { path: "^packages/lib/kube/src/(client-node|typed-client)\\.ts$" },
  },
  { name: "file-cycle", from: {}, to: { circular: true } },
  // pnpm links only declared dependencies, so an undeclared dependency also shows up as an unresolved import.
  { name: "unresolved-import", from: {}, to: { couldNotResolve: true } },
];

export default {
  forbidden: rules.map((rule) => ({ ...rule, severity: "error" })),
  options: {
    parser: "tsc",
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    doNotFollow: { path: "node_modules" },
    exclude: { path: "^(packages/(?:lib/|addons/)?[^/]+|proto|e2e)/(dist|testdata)/" },
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["bulrush-source", "import", "node", "default"],
    },
  },
};
