/** Checks the rendered chart, including its consistency with the settings that its programs accept. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { programVersion } from "@bulrush/base/version";
import { FELIX_TABLE, loadConfig } from "@bulrush/config";
import { MANAGER_TABLE } from "@bulrush/manager/testing";
import { plainManifests } from "@bulrush/testkit/tools/plain-manifests";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { TYPHA_TABLE } from "@bulrush/typha/testing";
import type { V1ObjectMeta, V1PolicyRule } from "@kubernetes/client-node";
import { execa } from "execa";
import { parse } from "yaml";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { prometheusBinaries } from "../../harness/real-cluster/tools.ts";
import { assertUsableCertificates, keyPairOf, webhookOf } from "./certificates.ts";
import {
  CHART,
  containerOf,
  dataOf,
  DEPLOY,
  envOf,
  find,
  HELM_VERSIONS,
  MIGRATION,
  parseObjects,
  podsOf,
  render,
  secretsOf,
  template,
  VALUES_FILES,
  VARIANTS,
} from "./chart.ts";

const BAD_VALUES: readonly (readonly [setting: string, field: RegExp])[] = [
  ["netwroking.enabled=true", /netwroking/],
  ["networking.enable=true", /networking.*enable\b/],
  ["networking.enabled=yes", /networking.enabled/],
  ["networking.mode=BGP", /networking.mode/],
  ["networking.mode=bgp,agent.policyOnly=true", /agent.policyOnly.*networking.mode=bgp/],
  ["networking.mode=bgp,networking.bgp.secrets={typha-certs}", /networking.bgp.secrets/],
  ["networking.mtu=12", /networking.mtu/],
  ["image.repository=example.com/bulrush:1.0", /image.repository/],
  ["image.repository=https://example.com", /image.repository/],
  ["image.digests.agent=latest", /image.digests.agent/],
  ["imagePullSecrets[0]=name", /imagePullSecrets/],
  ["certs.from=certmanager", /certs.from/],
  ["certs.from=values", /certs.node.cert is required/],
  ["certs.typha.key=secret", /certs.typha.key/],
  ["certs.node.commonName=typha-server", /certs.node.commonName/],
  ["certs.typha.commonName=bulrush-manager", /the manager's name/],
  ["nodeCount=0", /nodeCount/],
  ["agent.resources.requests.memory=lots", /agent.resources.requests.memory/],
  ["agent.resources.limits.memory=auto", /agent.resources.limits.memory/],
  ["typha.replicas=0", /typha.replicas/],
  ["typha.connectionLimit.lower=10001", /typha.connectionLimit.lower \(10001\) is above/],
  ["typha.connectionLimit.dropIntervalSeconds=0.001", /typha.connectionLimit.dropIntervalSeconds/],
  ["typha.extraEnv[0].name=TYPHA_CONNECTIONSPERNODE", /typha.connectionLimit.connectionsPerNode/],
  ["agent.resources.limits.memory=1GB", /agent.resources.limits.memory/],
  ["agent.extraEnv[0].name=A,agent.extraEnv[0].value=1", /agent.extraEnv.0.value/],
  ["agent.policyOnly=true,networking.enabled=true", /agent.policyOnly/],
  ["agent.interfacePrefix=veth", /agent.interfacePrefix/],
  ["agent.podSecurityContext.runAsUser=1", /agent.podSecurityContext/],
  ["cni.confDir=net.d", /cni.confDir/],
  ["monitoring.operator=true", /monitoring.enabled/],
  ["monitoring.runbookUrl=docs/runbooks.md", /monitoring.runbookUrl/],
  ["monitoring.agentPort=9093", /monitoring.agentPort/],
  ["typha.port=9098", /typha.healthPort/],
  ["manager.port=5473", /manager.port.*typha.port/],
  ["manager.replicas=2", /manager.postgresql.secret/],
  ["manager.storage.type=disk", /manager.storage.type/],
  ["manager.useTyphaCertificate=true", /useTyphaCertificate/],
  ["typha.autoscaler.enabled=true", /autoscaler/],
  ["manager.enabled=null", /manager.*enabled/],
  ["agent.terminateDeniedConnections=null", /terminateDeniedConnections/],
  ["migration.enabled=true", /namespace of its own/],
];

for (const [version, helm] of HELM_VERSIONS) {
  describe(version, () => {
    test("passes strict lint", async () => {
      await execa(await helm(), ["lint", "--strict", CHART]);
    });

    for (const [setting, field] of BAD_VALUES)
      test(`rejects ${setting} and names the field`, () =>
        assert.rejects(render([`--set=${setting}`], helm), { stderr: field }));

    test("renders the same text twice, without a key, a token or a replica count", async () => {
      const [first, second] = await Promise.all([template([], helm), template([], helm)]);
      assert.equal(first, second);
      const objects = parseObjects(first);
      assert.ok(!objects.some(({ kind }) => kind === "Secret"));
      assert.ok(!("replicas" in (find(objects, "Deployment", "calico-typha")["spec"] as object)));
    });

    test("applies the image, pull secrets and node selectors to every pod, including hooks", async () => {
      const values = "image.repository=example.com:5000/x,imagePullSecrets[0].name=pull";
      const selectors = "typha.nodeSelector.pool=a,agent.nodeSelector.pool=a";
      const pods = podsOf(await render([`--set=${values},${selectors}`, "--set-json=image.tag=20270101"], helm));
      assert.equal(pods.size, 11);
      for (const [name, { imagePullSecrets, nodeSelector, containers, initContainers = [] }] of pods) {
        assert.deepEqual([imagePullSecrets, nodeSelector?.["pool"]], [[{ name: "pull" }], "a"], name);
        for (const { image = "" } of [...initContainers, ...containers])
          assert.match(image, /^example.com:5000\/x\/bulrush-(typha|agent):20270101$/);
      }
    });
  });
}

for (const [variant, args] of Object.entries(VARIANTS)) {
  describe(variant, async () => {
    const objects = await render(args);

    test("sets only settings that exist and load without a warning", () => {
      for (const [name, prefix, table] of [
        ["calico-typha", "TYPHA_", TYPHA_TABLE],
        ["bulrush-manager", "MANAGER_", MANAGER_TABLE],
        ["bulrush-agent", "FELIX_", FELIX_TABLE],
      ] as const) {
        const container = containerOf(objects, name);
        const known = Object.keys(table).map((setting) => prefix + setting.toUpperCase());
        const unknown = container.env?.filter(
          (variable) => variable.name.startsWith(prefix) && !known.includes(variable.name),
        );
        assert.deepEqual(unknown, []);
        // Skip the settings that name TLS files, because those files exist only in a running container.
        const env = Object.fromEntries(Object.entries(envOf(container)).filter(([key]) => !key.endsWith("FILE")));
        const { warnings, errors } = loadConfig(table, { prefix, env });
        assert.deepEqual([...warnings, ...errors], []);
        for (const probe of [container.livenessProbe, container.readinessProbe])
          assert.equal(String(probe?.httpGet?.port), env[`${prefix}HEALTHPORT`]);
      }
    });

    test("gives the manager no key of Typha, and no permission on Secrets", () => {
      const typha = secretsOf(objects, "calico-typha");
      assert.ok(typha.has("typha-certs"));
      assert.deepEqual(secretsOf(objects, "bulrush-manager").intersection(typha), new Set());
      const roles = objects
        .filter(({ subjects }) => JSON.stringify(subjects ?? []).includes('"bulrush-manager"'))
        .map(({ roleRef }) => roleRef as { kind: string; name: string })
        .map(({ kind, name }) => find(objects, kind, name)["rules"] as V1PolicyRule[]);
      assert.ok(roles.length > 0);
      for (const { resources = [] } of roles.flat()) assert.doesNotMatch(resources.join(), /secrets|exec|webhook|\*/);
    });

    test("reserves the servers' loopback ports, and lets no pod keep the agent off its node with its health port", () => {
      const portsOf = (name: string): unknown[] =>
        (containerOf(objects, name).ports ?? []).map((it) => it.containerPort);
      const probed = (name: string): unknown => containerOf(objects, name).livenessProbe?.httpGet?.port;
      for (const [name, adminPort] of [
        ["calico-typha", TYPHA_TABLE.AdminPort.default],
        ["bulrush-manager", MANAGER_TABLE.AdminPort.default],
      ] as const)
        for (const port of [adminPort, probed(name)]) assert.ok(portsOf(name).includes(port), name);
      assert.ok(!portsOf("bulrush-agent").includes(probed("bulrush-agent")));
    });

    test("runs every pod unprivileged and without cluster DNS, and only the probes on the pod network", () => {
      for (const [name, { hostNetwork, dnsPolicy }] of podsOf(objects)) {
        const isProbe = name === "bulrush-probe";
        assert.deepEqual([hostNetwork === true, dnsPolicy], [!isProbe, "Default"], name);
        const container = containerOf(objects, name);
        const writesForeign = ["FELIX_CNIBINDIR", "FELIX_FLOWRECORDDIR"].some((key) => key in envOf(container));
        const add = writesForeign ? ["NET_ADMIN", "DAC_OVERRIDE"] : ["NET_ADMIN"];
        assert.deepEqual(container.securityContext, {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ["ALL"], ...(container.image?.startsWith("bulrush-agent") && !isProbe && { add }) },
        });
      }
    });

    test("keeps Typha read-only except for its scale, and the agent's own roles too unless it manages the network", () => {
      const canWrite = (name: string): boolean =>
        objects
          .filter(({ kind, metadata }) => kind.endsWith("Role") && metadata.name === name)
          .flatMap((role) => role["rules"] as V1PolicyRule[])
          // Creating a TokenReview or SubjectAccessReview stores nothing, so it does not count as write access.
          .filter(({ resources = [] }) => !["tokenreviews", "subjectaccessreviews"].includes(resources.join()))
          .filter(({ resources = [] }) => name !== "bulrush-typha" || resources.join() !== "deployments/scale")
          .flatMap(({ verbs }) => verbs)
          .some((verb) => !["get", "list", "watch"].includes(verb));
      assert.equal(canWrite("bulrush-typha"), false);
      assert.equal(canWrite("bulrush-agent"), ["networking", "WireGuard"].includes(variant));
    });

    test("mounts the agent's volumes in the cleanup pod, except the credentials that Helm has already deleted", () => {
      const pods = podsOf(objects);
      const expected = pods.get("bulrush-agent")?.volumes?.filter(({ name }) => name !== "tls" && name !== "token");
      const record = pods.get("bulrush-manager")?.volumes?.find(({ name }) => name === "state");
      assert.deepEqual(pods.get("bulrush-node-cleanup")?.volumes, expected);
      assert.deepEqual(
        expected?.find(({ name }) => name === "flow-record")?.hostPath,
        record?.hostPath ?? assert.fail("The record is not on the node"),
      );
    });
  });
}

for (const file of VALUES_FILES)
  test(`values/${file} renders with the hardened profile, and confines every pod`, async () => {
    const objects = await render([file, "hardened.yaml"].map((name) => `--values=${join(CHART, "values", name)}`));
    for (const [name, { securityContext = {}, containers }] of podsOf(objects)) {
      const { seccompProfile, seLinuxOptions, runAsNonRoot } = securityContext;
      const writesHost = ["bulrush-agent", "bulrush-node-cleanup"].includes(name);
      const hasRecordOnNode = name === "bulrush-manager" && podsOf(objects).has("bulrush-record-anchor");
      assert.deepEqual(
        [seccompProfile?.type, seLinuxOptions?.type, runAsNonRoot],
        ["RuntimeDefault", writesHost || hasRecordOnNode ? "spc_t" : undefined, writesHost ? undefined : true],
        name,
      );
      for (const { resources } of containers) assert.ok(resources?.limits?.["memory"], name);
    }
  });

test("the notes warn about BGP without admission policies", async () => {
  for (const enabled of [true, false]) {
    const values = `--set=networking.mode=bgp,admissionPolicies.enabled=${enabled}`;
    const args = ["install", "bulrush", CHART, "--namespace=kube-system", "--dry-run=client", values];
    const { stdout } = await execa(await helmBinary(), args);
    assert.equal(/WARNING: .* route reflector/.test(stdout), !enabled);
  }
});

test("networking.mode=bgp alone provides the network, and grants only the named Secrets", async () => {
  const objects = await render(["--set=networking.mode=bgp"]);
  for (const name of ["bulrush-agent", "bulrush-node-cleanup"]) {
    const { values } = loadConfig(FELIX_TABLE, { prefix: "FELIX_", env: envOf(containerOf(objects, name)) });
    assert.deepEqual([values.NetworkingEnabled, values.NetworkingMode], [true, "BGP"]);
  }
  assert.equal(envOf(containerOf(objects, "calico-typha"))["USE_POD_CIDR"], "true");
  const { containers = [] } = podsOf(objects).get("bulrush-bgp") ?? {};
  assert.deepEqual(
    containers.map(({ securityContext }) => securityContext?.capabilities?.add),
    [["NET_ADMIN"], ["NET_ADMIN", "NET_BIND_SERVICE", "NET_RAW"]],
  );
  const grantedSecrets = (rendered: typeof objects): unknown[] =>
    (find(rendered, "Role", "bulrush-agent")["rules"] as V1PolicyRule[])
      .filter(({ resources }) => resources?.includes("secrets"))
      .map(({ resourceNames }) => resourceNames);
  assert.deepEqual(grantedSecrets(objects), []);
  assert.deepEqual(grantedSecrets(await render(["--set=networking.mode=bgp,networking.bgp.secrets={a,b}"])), [
    ["a", "b"],
  ]);
});

test("gives the manager the agent's SELinux type only while it writes to a host path", async () => {
  const contextOf = async (...values: string[]) => {
    const pods = new Map(podsOf(await render(["--set=agent.flowLogs=true", ...values])));
    const { seLinuxOptions, runAsNonRoot } = pods.get("bulrush-manager")?.securityContext ?? {};
    return [seLinuxOptions?.type, runAsNonRoot];
  };
  const toFile = "--set=manager.storage.type=volume,manager.flowExport.file=true";
  assert.deepEqual(await contextOf("--set=manager.storage.type=volume"), [undefined, true]);
  assert.deepEqual(await contextOf(), ["spc_t", true]);
  assert.deepEqual(await contextOf(toFile), ["spc_t", true]);
  assert.deepEqual(await contextOf(toFile, "--set=typha.podSecurityContext.seLinuxOptions.type=own_t"), [
    "own_t",
    true,
  ]);
});

test("applies the SELinux options to every pod", async () => {
  const values = ["typha", "agent"].map((part) => `--set=${part}.podSecurityContext.seLinuxOptions.type=own_t`);
  for (const [name, { securityContext }] of podsOf(await render([...MIGRATION, ...values])))
    assert.equal(securityContext?.seLinuxOptions?.type, "own_t", name);
});

test("refuses Kubernetes 1.29, and renders the admission policies without a cluster", async () => {
  await assert.rejects(render(["--kube-version=1.29.9"]), /requires kubeVersion: >=1\.30/);
  find(await render([]), "ValidatingAdmissionPolicy", "bulrush-early-addresses");
});

test("requires node identity by default", async () => {
  const account = async (...args: string[]): Promise<string | undefined> =>
    envOf(containerOf(await render(args), "calico-typha"))["TYPHA_AGENTSERVICEACCOUNT"];
  assert.equal(await account(), "bulrush-agent");
  assert.equal(await account("--set=nodeIdentity.enabled=false"), undefined);
});

test("grants access to pods/status only to the agent, and only with the policy that confines it", async () => {
  const name = "bulrush-early-addresses";
  for (const [args, isGranted] of [
    [VARIANTS["WireGuard"] ?? [], true],
    [[...MIGRATION, "--set=admissionPolicies.enabled=true"], true],
    [MIGRATION, false],
    [["--set=admissionPolicies.enabled=false"], false],
  ] as const) {
    const objects = await render(args);
    const roles = objects.filter(({ rules }) => JSON.stringify(rules ?? []).includes("pods/status"));
    assert.deepEqual(
      roles.map(({ metadata }) => metadata.name),
      isGranted ? [name] : [],
    );
    if (!isGranted) continue;
    const { namespace } = find(objects, "ServiceAccount", "bulrush-agent").metadata;
    const subjects = [{ kind: "ServiceAccount", name: "bulrush-agent", namespace }];
    assert.deepEqual(find(objects, "ClusterRoleBinding", name)["subjects"], subjects);
    // Helm does not delete hooks with the release, so none of the four may be a hook.
    for (const kind of ["ClusterRole", "ValidatingAdmissionPolicy"].flatMap((base) => [base, `${base}Binding`]))
      assert.equal(find(objects, kind, name).metadata["annotations"], undefined, kind);
  }
});

test("manager.enabled=false leaves nothing of the manager", async () => {
  const profiles = [
    [],
    ["--set=certs.from=cert-manager"],
    [`--values=${join(CHART, "values/hardened.yaml")}`],
    MIGRATION,
  ];
  for (const profile of profiles) {
    const objects = await render([...profile, "--set=manager.enabled=false,monitoring.enabled=true"]);
    const traces =
      /bulrush-manager|bulrush-restore|bulrush-flows|(advise|restore)\.bulrush\.io|FELIX_MANAGER|ManagerD(own|egraded)/;
    const ids = objects
      .filter((object) => traces.test(JSON.stringify(object)))
      .map(({ kind, metadata }) => `${kind} ${metadata.name}`);
    assert.deepEqual(ids, [], profile.join(" "));
    assert.equal(envOf(containerOf(objects, "bulrush-agent"))["FELIX_FLOWLOGSLOCALREPORTER"], "Disabled");
    assert.match(JSON.stringify(find(objects, "ConfigMap", "bulrush-alerts")), /TyphaDown/);
  }
});

test("the manager writes no status if it is turned off or migrating, and patches only when confined", async () => {
  for (const [args, mode, grants] of [
    [[], "annotations", ["bulrush-manager", "bulrush-restore", "bulrush-status-annotation"]],
    [["--set=admissionPolicies.enabled=false"], "events", ["bulrush-manager"]],
    [["--set=policyStatus.enabled=false"], undefined, ["bulrush-restore"]],
    [[...MIGRATION, "--set=admissionPolicies.enabled=true"], undefined, []],
  ] as const) {
    const objects = await render(args);
    assert.equal(envOf(containerOf(objects, "bulrush-manager"))["MANAGER_POLICYSTATUS"], mode);
    const roles = objects.filter(
      ({ kind, metadata, rules }) =>
        kind === "ClusterRole" &&
        (metadata.name === "bulrush-status-annotation" || JSON.stringify(rules).includes('"events"')),
    );
    assert.deepEqual(roles.map(({ metadata }) => String(metadata.name)).sort(), grants);
    // A revert is an Event even without status, so its role needs the policy that confines Events.
    if (roles.some(({ metadata }) => metadata.name === "bulrush-restore"))
      assert.ok(find(objects, "ValidatingAdmissionPolicy", "bulrush-status-events"));
  }
});

test("the manager's storage decides its volume, its update strategy and its resolver", async () => {
  const rolling = { type: "RollingUpdate", rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } };
  const postgresql = "--set=manager.postgresql.secret=db,manager.replicas=2";
  const gitops = `--values=${join(CHART, "values/gitops.yaml")}`;
  for (const [args, source, strategy, dnsPolicy] of [
    [[], "hostPath", { type: "Recreate" }, "Default"],
    [["--set=manager.storage.type=ephemeral"], "emptyDir", rolling, "Default"],
    [[gitops], "persistentVolumeClaim", { type: "Recreate" }, "Default"],
    [[gitops, postgresql], undefined, rolling, "ClusterFirstWithHostNet"],
    [[postgresql, "--set=manager.dnsPolicy=Default"], undefined, rolling, "Default"],
  ] as const) {
    const objects = await render(args);
    const pod = podsOf(objects).get("bulrush-manager");
    const state = pod?.volumes?.find(({ name }) => name === "state");
    assert.deepEqual([Object.keys(state ?? {})[1], pod?.dnsPolicy], [source, dnsPolicy]);
    assert.partialDeepStrictEqual(find(objects, "Deployment", "bulrush-manager")["spec"], { strategy });
    assert.equal(
      containerOf(objects, "bulrush-initialize").args?.includes("--claim=update"),
      source === "persistentVolumeClaim",
    );
    const url = containerOf(objects, "bulrush-manager").env?.find(({ name }) => name === "MANAGER_DATABASEURL");
    assert.deepEqual(url?.valueFrom?.secretKeyRef, source === undefined ? { name: "db", key: "uri" } : undefined);
  }
});

test("both webhooks fail open, and only the manager's sees deletions of policies", async () => {
  const objects = await render();
  for (const verb of ["validate", "advise"]) {
    const { failurePolicy, rules = [] } = webhookOf(objects, verb);
    const deleted = rules.flatMap(({ operations, resources }) => (operations?.includes("DELETE") ? resources : []));
    assert.equal(failurePolicy, "Ignore");
    if (verb === "validate") assert.deepEqual(deleted, ["clusterinformations", "tiers"]);
    else assert.ok(deleted.includes("networkpolicies"));
  }
});

test("refuses as a hostPort every port that a pod of the release declares or is probed at, except the servers' metrics", async () => {
  const moved = "--set-json=manager.extraEnv=" + JSON.stringify([{ name: "MANAGER_ADMINPORT", value: "9187" }]);
  for (const args of [["--set=networking.mode=bgp"], [...MIGRATION, "--set=admissionPolicies.enabled=true"]]) {
    const objects = await render([...args, "--set=monitoring.enabled=true", moved]);
    const used = [...podsOf(objects).values()]
      .filter(({ hostNetwork }) => hostNetwork)
      .flatMap(({ containers }) => containers)
      .flatMap(({ ports = [], livenessProbe }) => [
        ...ports.map((it) => it.containerPort),
        livenessProbe?.httpGet?.port,
      ])
      .filter((port) => port !== undefined);
    const policy = find(objects, "ValidatingAdmissionPolicy", "bulrush-host-ports");
    const [reserved] = (policy["spec"] as { variables: { expression: string }[] }).variables;
    const serverMetrics = ["calico-typha", "bulrush-manager"].map(
      (name) => containerOf(objects, name).ports?.find((port) => port.name === "metrics")?.containerPort,
    );
    assert.ok(!serverMetrics.includes(undefined));
    const expected = new Set(used).difference(new Set(serverMetrics));
    assert.deepEqual(new Set(JSON.parse(reserved?.expression ?? "") as number[]), expected);
    assert.ok(used.includes(9187));
  }
});

test("the hooks may write only Bulrush's CRDs and DaemonSet", async () => {
  const objects = await render();
  const namesFor = (kind: string, role: string, resource: string): unknown[] =>
    (find(objects, kind, role)["rules"] as V1PolicyRule[])
      .filter(({ resources, verbs }) => resources?.includes(resource) && verbs.join() !== "get")
      .map(({ resourceNames }) => resourceNames?.toSorted());
  const crds = readdirSync(join(DEPLOY, "crds")).flatMap((group) =>
    readdirSync(join(DEPLOY, "crds", group)).map((file) => file.replace(/yaml$/, group)),
  );
  assert.deepEqual(namesFor("ClusterRole", "bulrush-initialize", "customresourcedefinitions"), [crds.sort()]);
  assert.deepEqual(namesFor("Role", "bulrush-cleanup", "daemonsets"), [["bulrush-node-cleanup"]]);
});

async function agentSettings(...args: string[]) {
  const env = envOf(containerOf(await render(args), "bulrush-agent"));
  return loadConfig(FELIX_TABLE, { prefix: "FELIX_", env }).values;
}

test("gates, taints, revokes and requires validation by default, and each value turns off only its own", async () => {
  const names = ["cniGate.enabled", "startupTaint.enabled", "agent.terminateDeniedConnections", "webhook.failClosed"];
  for (const off of [undefined, ...names]) {
    const objects = await render(off === undefined ? [] : [`--set=${off}=false`]);
    const env = envOf(containerOf(objects, "bulrush-agent"));
    const { values } = loadConfig(FELIX_TABLE, { prefix: "FELIX_", env });
    const isRequired = JSON.stringify(objects).includes("require-validation.bulrush.io");
    const addsTaint = objects.some(({ kind }) => kind === "MutatingWebhookConfiguration");
    assert.equal(values.RemoveStartupTaint, true);
    assert.deepEqual(
      [values.CNIGateEnabled, addsTaint, values.TerminateDeniedConnections, isRequired],
      names.map((name) => name !== off),
    );
    assert.equal(values.AlwaysFailClosed, false);
    // A variable would override the field of a FelixConfiguration.
    assert.equal("FELIX_TERMINATEDENIEDCONNECTIONS" in env, off === "agent.terminateDeniedConnections");
  }
});

test("agent.alwaysFailClosed is off unless it is set, also with mirrorPodConsent", async () => {
  const consent = "--set=admissionPolicies.mirrorPodConsent=true";
  for (const [args, expected] of [
    [[`--values=${join(CHART, "values", "hardened.yaml")}`], true],
    [[consent], false],
    [[consent, "--set=agent.alwaysFailClosed=null"], false],
    [[consent, "--set=agent.alwaysFailClosed=true"], true],
    [[consent, "--set=agent.alwaysFailClosed=false"], false],
    [[consent, '--set-json=agent.extraEnv=[{"name":"FELIX_ALWAYSFAILCLOSED","value":"true"}]'], true],
  ] as const)
    assert.equal((await agentSettings(...args)).AlwaysFailClosed, expected, args.join(" "));
});

test("has no gate during a migration, and lets the hand-over remove an earlier one", async () => {
  const args = [...MIGRATION, "--set=cniGate.enabled=true,agent.alwaysFailClosed=true"];
  assert.equal((await agentSettings(...args)).CNIGateEnabled, false);
  const [handOver] = podsOf(await render(args)).get("bulrush-shadow")?.initContainers ?? [];
  assert.ok(handOver !== undefined);
  const mount = handOver.volumeMounts?.find(({ name }) => name === "cni-conf");
  assert.deepEqual(mount, { name: "cni-conf", mountPath: envOf(handOver)["FELIX_CNICONFDIR"] });
});

test("needs no directory below /opt, unless the agent cannot work without it", async () => {
  for (const [values, expected] of [
    ["cniGate.enabled=true", "/opt"],
    ["cni.binDir=/home/kubernetes/bin", "/home/kubernetes/bin"],
    ["networking.enabled=true", "/opt/cni/bin"],
    ["agent.alwaysFailClosed=true", "/opt/cni/bin"],
    ["cniGate.enabled=false", undefined],
  ]) {
    const pods = podsOf(await render([`--set=${values}`]));
    for (const pod of ["bulrush-agent", "bulrush-node-cleanup"])
      assert.equal(pods.get(pod)?.volumes?.find(({ name }) => name === "cni-bin")?.hostPath?.path, expected, values);
  }
});

test("values/trusted-nodes.yaml confines every pod that has Typha's keys or may read them", async () => {
  const files = ["hardened", "trusted-nodes"].map((name) => `--values=${join(CHART, "values", name)}.yaml`);
  const objects = await render(files);
  find(objects, "ValidatingAdmissionPolicyBinding", "bulrush-mirror-consent");
  const elsewhere = [...podsOf(objects)]
    .filter(([, { nodeSelector }]) => nodeSelector?.["node-restriction.kubernetes.io/bulrush"] !== "trusted")
    .map(([name]) => name);
  assert.deepEqual(elsewhere.sort(), ["bulrush-agent", "bulrush-node-cleanup", "bulrush-probe"]);
});

test("cleans up only after an uninstall, and not with cleanupOnUninstall=false", async () => {
  const { metadata } = find(await render(), "Job", "bulrush-cleanup");
  assert.partialDeepStrictEqual(metadata, { annotations: { "helm.sh/hook": "post-delete" } });
  assert.doesNotMatch(JSON.stringify(await render(["--set=cleanupOnUninstall=false"])), /cleanup/);
});

test("lets extraEnv replace one of the chart's settings", async () => {
  const entry = { name: "FELIX_DEFAULTENDPOINTTOHOSTACTION", value: "DROP" };
  const { env } = containerOf(await render([`--set-json=agent.extraEnv=[${JSON.stringify(entry)}]`]), "bulrush-agent");
  assert.deepEqual(
    env?.filter(({ name }) => name === entry.name),
    [entry],
  );
});

test("passes extraEnv to cleanup, except for the connection to Typha", async () => {
  const extraEnv = ["FELIX_DEVICEROUTEPROTOCOL", "FELIX_TYPHAURISAN"].map((name) => ({ name, value: "90" }));
  const objects = await render([`--set-json=agent.extraEnv=${JSON.stringify(extraEnv)}`]);
  const env = envOf(containerOf(objects, "bulrush-node-cleanup"));
  assert.deepEqual([env["FELIX_DEVICEROUTEPROTOCOL"], env["FELIX_TYPHAURISAN"]], ["90", undefined]);
});

test("passes the agent's node selector and affinity to Typha", async () => {
  const nodeSelectorTerms = [
    {
      matchExpressions: [
        { key: "pool", operator: "NotIn", values: ["a", "b"] },
        { key: "new", operator: "Exists" },
      ],
    },
    { matchExpressions: [{ key: "old", operator: "DoesNotExist" }] },
  ];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
  const objects = await render([`--set-json=agent.affinity=${JSON.stringify(affinity)}`]);
  assert.equal(
    envOf(containerOf(objects, "calico-typha"))["TYPHA_AGENTNODESELECTOR"],
    "kubernetes.io/os == 'linux' && (pool not in {'a', 'b'} && has(new) || !has(old))",
  );
});

test("both kinds of agents find the manager, and have a token for it", async () => {
  const pods = podsOf(await render(MIGRATION));
  for (const name of ["bulrush-agent", "bulrush-shadow"]) {
    const { containers: [container] = [], volumes = [] } = pods.get(name) ?? {};
    const env = envOf(container ?? assert.fail(name));
    const token = volumes
      .flatMap(({ projected }) => projected?.sources ?? [])
      .find(({ serviceAccountToken }) => serviceAccountToken?.audience === "bulrush-manager");
    assert.equal(env["FELIX_MANAGERK8SSERVICENAME"], "bulrush-manager");
    assert.equal(env["FELIX_MANAGERTOKENFILE"], `/etc/bulrush/token/${token?.serviceAccountToken?.path}`);
  }
});

test("the manager exports flows, and can resolve a Service's name for that", async () => {
  const flowExport = { file: true, otlpEndpoint: "http://$(NODE_IP):4318", otlpSecret: "otlp" };
  const pod = podsOf(await render([`--set-json=manager.flowExport=${JSON.stringify(flowExport)}`])).get(
    "bulrush-manager",
  );
  assert.equal(pod?.dnsPolicy, "ClusterFirstWithHostNet");
  assert.deepEqual(pod.initContainers?.[0]?.securityContext?.runAsUser, 0);
  const text = JSON.stringify(pod);
  // Kubernetes expands only the variables that are defined earlier.
  assert.match(text, /MANAGER_FLOWLOGSFILEENABLED.*status\.hostIP.*OTEL_EXPORTER_OTLP_ENDPOINT/);
  assert.match(text, /"mountPath":"\/var\/log\/calico\/flowlogs".*"path":"\/var\/log\/calico\/flowlogs"/);
  assert.match(text, /"mountPath":"\/etc\/bulrush\/otlp".*"secretName":"otlp"/);
});

test("a migration uses none of Calico's host ports, and gives each node either the agent or the shadow agent", async () => {
  await assert.rejects(render(["--namespace=bulrush", "--set=migration.enabled=true"]), { stderr: /Calico's Typha/ });
  const pool = { key: "pool", operator: "Exists" };
  const required = (...matchExpressions: object[]) => ({
    requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
  });
  const affinity = `--set-json=agent.affinity=${JSON.stringify({ nodeAffinity: required(pool) })}`;
  const objects = await render([...MIGRATION, "--set=monitoring.enabled=true", affinity]);
  const pods = podsOf(objects);
  // Calico's Typha listens on 5473, 9098 and 9091 or 9093. Felix listens on 9099 and 9091.
  for (const name of ["calico-typha", "bulrush-manager", "bulrush-shadow"]) {
    const env = envOf(pods.get(name)?.containers[0] ?? assert.fail(name));
    const ports = Object.entries(env).filter(([key]) => key.endsWith("PORT") && !key.startsWith("FELIX_PROMETHEUS"));
    assert.ok(ports.length > 0);
    for (const [key, port] of ports) assert.ok(!["5473", "9091", "9093", "9098", "9099"].includes(port), key);
    assert.notEqual(env["FELIX_PROMETHEUSMETRICSENABLED"], "true");
  }
  for (const name of ["bulrush-agent", "bulrush-node-cleanup", "bulrush-probe"])
    assert.equal(pods.get(name)?.nodeSelector?.["bulrush.io/agent"], "enabled", name);
  assert.deepEqual(pods.get("bulrush-shadow")?.affinity, {
    nodeAffinity: required(pool, { key: "bulrush.io/agent", operator: "NotIn", values: ["enabled"] }),
  });
  assert.match(
    envOf(containerOf(objects, "calico-typha"))["TYPHA_AGENTNODESELECTOR"] ?? "",
    /bulrush.io\/agent == 'enabled'/,
  );
});

test("Typha may scale only its own Deployment, and only without typha.replicas", async () => {
  const scaling = async (values: string): Promise<unknown[]> => {
    const objects = await render([`--set=${values}`]);
    const rules = find(objects, "Role", "bulrush-typha")["rules"] as V1PolicyRule[];
    return [
      (find(objects, "Deployment", "calico-typha")["spec"] as { replicas?: number }).replicas,
      (find(objects, "ConfigMap", "bulrush-typha-limits").metadata as V1ObjectMeta).annotations?.[
        "bulrush.io/replicas"
      ],
      rules.filter(({ apiGroups }) => apiGroups?.includes("apps")),
    ];
  };
  const rule = {
    apiGroups: ["apps"],
    resources: ["deployments/scale"],
    resourceNames: ["calico-typha"],
    verbs: ["get", "update"],
  };
  assert.deepEqual(await scaling("nodeCount=600"), [undefined, undefined, [rule]]);
  assert.deepEqual(await scaling("typha.replicas=2"), [2, "fixed", []]);
});

test("a change of typha.replicas restarts no replica", async () => {
  const typhaPod = async (replicas: string) =>
    podsOf(await render([`--set=typha.replicas=${replicas}`])).get("calico-typha");
  assert.deepEqual(await typhaPod("3"), await typhaPod("auto"));
});

const SIZED = ["calico-typha", "bulrush-agent", "bulrush-manager"];
const requestsOf = (objects: readonly KubeObject[]): string[] =>
  SIZED.map((name) => Object.values(containerOf(objects, name).resources?.requests ?? {}).join(", "));
const sizedForNodes = (objects: readonly KubeObject[]): string | undefined =>
  (find(objects, "DaemonSet", "bulrush-agent").metadata as V1ObjectMeta).annotations?.["bulrush.io/sized-for-nodes"];

test("without a StorageClass, one idle pod of 16Mi follows the manager, which prefers that pod's node", async () => {
  const pods = podsOf(await render());
  const withVolume = podsOf(await render(["--set=manager.storage.type=volume"]));
  assert.deepEqual(new Set(pods.keys()).difference(withVolume), new Set(["bulrush-record-anchor"]));
  const beside = (app: string) => ({
    topologyKey: "kubernetes.io/hostname",
    labelSelector: { matchLabels: { "k8s-app": app } },
  });
  assert.partialDeepStrictEqual(pods.get("bulrush-record-anchor"), {
    automountServiceAccountToken: false,
    affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [beside("bulrush-manager")] } },
    containers: [{ resources: { requests: { memory: "16Mi" } } }],
  });
  assert.deepEqual(pods.get("bulrush-manager")?.affinity?.podAffinity, {
    preferredDuringSchedulingIgnoredDuringExecution: [
      { weight: 100, podAffinityTerm: beside("bulrush-record-anchor") },
    ],
  });
});

test("a default install on 5 nodes with a StorageClass has 9 pods, which request at most 1528Mi", async () => {
  const objects = parseObjects(await template(["--set=nodeCount=5,manager.storage.type=volume", "--no-hooks"]));
  const pods = [...podsOf(objects)].flatMap(([name, pod]) => {
    const workload = objects.find((each) => each.metadata.name === name && /^(Deployment|DaemonSet)$/.test(each.kind));
    const unstated = name === "calico-typha" ? 3 : 5;
    const { replicas = unstated } = (workload ?? assert.fail(name))["spec"] as { replicas?: number };
    return Array.from({ length: replicas }, () => pod);
  });
  const mebibytes = pods
    .flatMap(({ containers, initContainers = [] }) => [...containers, ...initContainers])
    .reduce((sum, { resources }) => sum + Number(resources?.requests?.["memory"]?.match(/^(\d+)Mi$/)?.[1]), 0);
  assert.equal(pods.length, 9);
  assert.ok(mebibytes <= 1528, `${mebibytes}Mi`);
});

test("the requests follow the sizing guide's table, and an unknown node count gets those for 500", async () => {
  const guide = readFileSync(join(DEPLOY, "../docs/how-to/scale-typha.md"), "utf8");
  const rows = [...guide.matchAll(/^\| ([\d,]+) \| (\d+m, .*) \|$/gm)];
  const steps = new Map(rows.map(([, nodes = "", cells = ""]) => [Number(nodes.replace(",", "")), cells.split(" | ")]));
  const cases = [
    [25, 25],
    [26, 100],
    [500, 500],
    [501, 2000],
    [9000, 5000],
    ["auto", 500],
  ] as const;
  assert.deepEqual(new Set(steps.keys()), new Set(cases.map(([, step]) => step)));
  for (const [nodes, step] of cases) {
    const objects = await render([`--set=nodeCount=${nodes}`]);
    assert.deepEqual(requestsOf(objects), steps.get(step), `${nodes} nodes`);
    assert.equal(sizedForNodes(objects), step === 5000 ? undefined : String(step));
  }
});

for (const [version, helm] of HELM_VERSIONS)
  test(`${version}: explicit requests win, and an automatic one never exceeds its limit`, async () => {
    const mixed = await render(
      [
        "--set=nodeCount=5000,typha.resources.requests.cpu=2,typha.resources.limits.memory=1Gi",
        "--set=agent.resources.limits.cpu=0.1,agent.resources.limits.memory=400M",
        "--set=manager.resources.requests.cpu=null,manager.resources.limits.memory=1000000000",
      ],
      helm,
    );
    assert.deepEqual(requestsOf(mixed), ["2, 1Gi", "0.1, 320Mi", "1000000000"]);
    const settings = ["typha", "agent", "manager"].map(
      (name) => `--set=${name}.resources.requests.cpu=1,${name}.resources.requests.memory=1Gi`,
    );
    const explicit = await render(settings, helm);
    assert.deepEqual(requestsOf(explicit), ["1, 1Gi", "1, 1Gi", "1, 1Gi"]);
    assert.equal(sizedForNodes(explicit), undefined);
  });

test("accepts the output of make-secrets.sh as existing Secrets and as values", async () => {
  const secrets = parseObjects((await execa(join(DEPLOY, "certificates", "make-secrets.sh"))).stdout);
  assertUsableCertificates([...(await render(["--set=certs.from=existing"])), ...secrets]);
  const typha = { ...keyPairOf(secrets, "typha-certs"), ...dataOf(find(secrets, "ConfigMap", "typha-ca")) };
  const node = keyPairOf(secrets, "node-certs");
  const objects = await render([`--set-json=certs=${JSON.stringify({ from: "values", typha, node })}`]);
  assertUsableCertificates(objects);
  assert.deepEqual(keyPairOf(objects, "node-certs"), node);
});

test("renders resources for cert-manager and the Prometheus operator", async () => {
  const monitoring = "monitoring.enabled=true,monitoring.operator=true,monitoring.labels.release=prometheus";
  const objects = await render([`--set=certs.from=cert-manager,${monitoring}`]);
  assert.ok(!objects.some(({ kind }) => kind === "Secret"));
  assert.partialDeepStrictEqual(find(objects, "Certificate", "typha-certs")["spec"], {
    secretName: "typha-certs",
    usages: ["client auth", "server auth"],
  });
  for (const { metadata } of [find(objects, "PrometheusRule", "bulrush"), find(objects, "PodMonitor", "bulrush-agent")])
    assert.partialDeepStrictEqual(metadata, { labels: { release: "prometheus" } });
});

test("alerts pass their promtool unit tests", async () => {
  const { promtool } = await prometheusBinaries();
  await execa(promtool, ["test", "rules", join(import.meta.dirname, "alerts.test.yaml")]);
});

test("the default image tag is the project's version", async () => {
  const { version } = JSON.parse(readFileSync(join(DEPLOY, "..", "package.json"), "utf8")) as { version: string };
  assert.equal(containerOf(await render(), "calico-typha").image, `bulrush-typha:${version}`);
});

test("the chart has the version in package.json", () => {
  const { version, appVersion } = parse(readFileSync(join(CHART, "Chart.yaml"), "utf8")) as Record<string, string>;
  assert.deepEqual([version, appVersion], [programVersion(), programVersion()], 'Run "npm run generate:manifests"');
});

test("deploy/manifests is current and contains no Secret", async () => {
  for (const [path, text] of await plainManifests()) {
    assert.equal(readFileSync(path, "utf8"), text, `${path} is out of date; run "npm run generate:manifests"`);
    assert.ok(!parseObjects(text).some(({ kind }) => kind === "Secret"), path);
  }
});

test("no DaemonSet refers to a Secret that holds a server's key, because its kubelets could read all of it", async () => {
  const pods = [[], ["--set=networking.mode=bgp"], MIGRATION];
  for (const source of ["generated", "existing", "cert-manager"])
    for (const args of pods) {
      const objects = await render([...args, `--set=certs.from=${source}`]);
      const daemonSets = JSON.stringify(objects.filter(({ kind }) => kind === "DaemonSet"));
      const names = [...daemonSets.matchAll(/"secret(?:Name":|(?:Ref|KeyRef)?":\{[^}]*?"name":)"([^"]+)"/g)];
      assert.deepEqual(new Set(names.map(([, name]) => name)), new Set(["node-certs"]), `${source} ${args.join(" ")}`);
    }
});
