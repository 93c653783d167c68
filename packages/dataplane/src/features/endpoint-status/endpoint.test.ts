import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { Link, Route } from "@bulrush/netlink";
import type { FromDataplane } from "../../api/status.ts";
import type { Reconciler } from "../../core/reconciler.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { partialKernel, runApply } from "../../testing/apply.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeFiles } from "../../testing/fake-files.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { FakeSysctls } from "../../testing/fake-sysctls.ts";
import { hostEndpoint, workload, workloadRemove } from "../../testing/messages.ts";
import { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { HostSysctls } from "../sysctls/host-sysctls.ts";
import { InterfaceSysctls } from "../sysctls/interface-sysctls.ts";
import { EndpointStatuses } from "./endpoint-statuses.ts";

const NETS = { ipv4_nets: ["10.65.0.2/32"], ipv6_nets: ["fd65::2/128"] };

describe("endpoint sysctls and status", () => {
  let endpoints: WorkloadEndpoints;
  let interfaces: Interfaces;
  let managers: RulesetManagers;
  let kernel: FakeSysctls;
  let sysctls: InterfaceSysctls;
  let statuses: EndpointStatuses;
  let warnings: string[];

  const setUp = (settings: Record<string, string> = {}): void => {
    const config = testConfig(settings);
    endpoints = new WorkloadEndpoints();
    interfaces = new Interfaces();
    managers = new RulesetManagers({ config, endpoints, interfaces, log: () => undefined });
    kernel = new FakeSysctls();
    warnings = [];
    sysctls = new InterfaceSysctls(config, endpoints, interfaces);
    statuses = new EndpointStatuses({
      config,
      routes: { hasAttemptedRoutes: () => true },
      endpoints,
      hostEndpoints: managers.hostEndpoints,
      interfaces,
      sysctls,
    });
  };
  beforeEach(() => setUp());

  const link = (name: string, index: number, up: boolean, ...addresses: readonly string[]): void =>
    void interfaces.put(name, { name, index, up, mtu: 1500, addresses: new Set(addresses) });
  const run = (reconciler: Reconciler, sysctls = kernel, routes = new FakeRoutes()) => {
    const { failures, logs, repair } = runApply({ sysctls, routes }, (context) => reconciler.apply?.(context));
    warnings.push(...logs);
    return { failures, drift: repair.items };
  };
  const apply = () => run(sysctls).failures;
  /** Runs an apply and returns the reported status changes, such as "default/a up". */
  const statusChanges = (): string[] => {
    managers.completeDeferredWork();
    return runApply({ files: new FakeFiles() }, (context) => statuses.apply(context)).messages.map(
      (message: FromDataplane) => {
        if (!("id" in message)) return message.msg;
        const id = typeof message.id === "string" ? message.id : message.id.workload;
        return "status" in message ? `${id} ${message.status}` : `${id} removed`;
      },
    );
  };

  it("InterfaceSysctls.apply() enables proxy ARP and forwarding once the interface is up", () => {
    endpoints.onUpdate(workload("a", NETS));
    link("calia", 5, false);
    assert.deepEqual([apply(), kernel.writes], [[], []]);
    link("calia", 5, true);
    assert.deepEqual(apply(), []);
    assert.deepEqual(
      new Set(kernel.writes),
      new Set([
        "net/ipv4/conf/calia/route_localnet=1",
        "net/ipv4/conf/calia/proxy_arp=1",
        "net/ipv4/conf/calia/forwarding=1",
        "net/ipv6/conf/calia/proxy_ndp=1",
        "net/ipv6/conf/calia/forwarding=1",
      ]),
    );
    assert.deepEqual([apply(), kernel.writes.length], [[], 5]);
  });

  it("InterfaceSysctls.apply() sets rp_filter to the system's default, and to 0 where sources may be spoofed", () => {
    setUp({ WorkloadSourceSpoofing: "Any" });
    kernel.write("net/ipv4/conf/default/rp_filter", "2");
    endpoints.onUpdate(workload("a", NETS));
    endpoints.onUpdate(workload("b", { ...NETS, allow_spoofed_source_prefixes: ["8.8.8.8/32"] }));
    kernel.write("net/ipv4/conf/calib/rp_filter", "1");
    link("calia", 5, true);
    link("calib", 6, true);
    apply();
    assert.equal(kernel.read("net/ipv4/conf/calia/rp_filter"), "2");
    assert.equal(kernel.read("net/ipv4/conf/calib/rp_filter"), "0");
  });

  it("InterfaceSysctls.apply() reports a failed write and retries it", () => {
    endpoints.onUpdate(workload("a", NETS));
    link("calia", 5, true);
    kernel.failing = "proxy_arp";
    assert.equal(apply().length, 1);
    assert.deepEqual(statusChanges(), ["default/a down"]);
    kernel.failing = undefined;
    assert.deepEqual(apply(), []);
    assert.deepEqual(statusChanges(), ["default/a up"]);
  });

  it("InterfaceSysctls.apply() reports no failure if the interface disappears, and the endpoint stays down", () => {
    endpoints.onUpdate(workload("a", NETS));
    link("calia", 5, true);
    const write = kernel.write.bind(kernel);
    kernel.write = () => {
      throw Object.assign(new Error("no such file or directory"), { code: "ENOENT" });
    };
    assert.deepEqual([apply(), statusChanges()], [[], ["default/a down"]]);
    kernel.write = write;
    assert.deepEqual([apply(), statusChanges()], [[], ["default/a up"]]);
  });

  it("InterfaceSysctls.apply() only warns when proxy_delay cannot be set", () => {
    kernel.write("net/ipv4/neigh/calia/proxy_delay", "80");
    kernel.failing = "proxy_delay";
    endpoints.onUpdate(workload("a", NETS));
    link("calia", 5, true);
    assert.deepEqual(apply(), []);
    assert.equal(warnings.length, 1);
    assert.deepEqual(statusChanges(), ["default/a up"]);
  });

  it("EndpointStatuses.apply() reports each change once, and up only after the interface is configured", () => {
    endpoints.onUpdate(workload("a", NETS));
    assert.deepEqual(statusChanges(), ["default/a down"]);
    link("calia", 5, true);
    assert.deepEqual(statusChanges(), []);
    apply();
    assert.deepEqual(statusChanges(), ["default/a up"]);
    link("calia", 5, false);
    assert.deepEqual(statusChanges(), ["default/a down"]);
    endpoints.onUpdate(workloadRemove("a"));
    assert.deepEqual(statusChanges(), ["default/a removed"]);
  });

  it("EndpointStatuses.apply() reports down for an endpoint that is inactive or does not own its interface", () => {
    link("cali9", 5, true);
    endpoints.onUpdate(workload("a", { ...NETS, name: "cali9", state: "inactive" }));
    endpoints.onUpdate(workload("b", { ...NETS, name: "cali9" }));
    apply();
    assert.deepEqual(statusChanges(), ["default/a down", "default/b down"]);
  });

  it("reports error for a host endpoint that matches no interface, and up once the interface appears", () => {
    managers.onUpdate(hostEndpoint("named", { name: "eth7" }));
    managers.onUpdate(hostEndpoint("addressed", { expected_ipv4_addrs: ["10.9.9.9"] }));
    managers.onUpdate(hostEndpoint("star", { name: "*" }));
    assert.deepEqual(statusChanges().sort(), ["addressed error", "named error", "star up"]);
    link("eth7", 7, true);
    link("eth8", 8, true, "10.9.9.9");
    assert.deepEqual(statusChanges().sort(), ["addressed up", "named up"]);
    link("eth8", 8, false, "10.9.9.9");
    assert.deepEqual(statusChanges(), ["addressed down"]);
  });

  it("InterfaceSysctls reports a sysctl that another process changed and restores it on resync", () => {
    endpoints.onUpdate(workload("a", NETS));
    link("calia", 5, true);
    apply();
    const path = "net/ipv4/conf/calia/proxy_arp";
    kernel.write(path, "0");
    const item = { kind: "sysctl", name: path, state: "changed", detail: "0 instead of 1" };
    assert.deepEqual(sysctls.inspect(partialKernel({ sysctls: kernel })), [item]);
    assert.deepEqual(run(sysctls, kernel).drift, []);
    sysctls.queueResync();
    assert.deepEqual(run(sysctls, kernel).drift, [item]);
    assert.equal(kernel.read(path), "1");
    assert.deepEqual(sysctls.inspect(partialKernel({ sysctls: kernel })), []);
  });

  it("HostSysctls warns once about conntrack features that the kernel lacks", () => {
    const host = new HostSysctls(
      { IPForwarding: undefined, ipv6Support: true, Standalone: false },
      { carriesWorkloads: true },
    );
    kernel.missing.add("net/netfilter/nf_conntrack_sctp_timeout_established");
    for (let i = 0; i < 2; i++) {
      assert.deepEqual(run(host, kernel), { failures: [], drift: [] });
      host.queueResync();
    }
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? "", /SCTP/);
    run(
      new HostSysctls({ IPForwarding: undefined, ipv6Support: true, Standalone: false }, { carriesWorkloads: true }),
      new FakeSysctls(),
    );
    assert.equal(warnings.length, 1, "no warning when all features are present");
  });

  it("HostSysctls sets accept_ra=2 on interfaces with an advertised route or address, and logs it", () => {
    const host = new HostSysctls(
      { IPForwarding: undefined, ipv6Support: true, Standalone: false },
      { carriesWorkloads: true },
    );
    const link = (index: number, name: string) => ({ index, name }) as Link;
    const links = () => [
      link(1, "up0"),
      link(2, "up1"),
      link(3, "lan0"),
      link(4, "managed0"),
      link(5, "slaac0"),
      link(6, "static0"),
    ];
    const addresses = () => [
      { device: 5, address: "fd05::1/64", flags: 0x100 },
      { device: 6, address: "fd06::1/64", flags: 0x80 },
    ];
    const advertised: Route[] = [
      { destination: "::/0", device: 1, protocol: 9 },
      { destination: "::/0", hops: [{ device: 2 }], protocol: 9 },
      { destination: "fd00::/64", device: 3, protocol: 9 },
      { destination: "::/0", device: 4, protocol: 9 },
    ];
    const path = (name: string) => `net/ipv6/conf/${name}/accept_ra`;
    for (const name of ["up0", "up1", "lan0", "slaac0", "static0"]) kernel.write(path(name), "1");
    const resyncWith = (routes: () => Route[]): void => {
      host.queueResync();
      run(host, kernel, Object.assign(new FakeRoutes(), { addresses, links, routes }));
    };
    resyncWith(() => advertised);
    assert.deepEqual(
      ["up0", "up1", "lan0", "managed0", "slaac0", "static0"].map((name) => kernel.read(path(name))),
      ["2", "2", "2", "0", "2", "1"],
    );
    assert.equal(warnings.length, 4);
    for (let i = 0; i < 2; i++)
      resyncWith(() => {
        throw new Error("EBUSY");
      });
    assert.equal(warnings.length, 5);
    run(
      host,
      kernel,
      Object.assign(new FakeRoutes(), { routes: () => assert.fail("routes were listed although no resync was due") }),
    );
    assert.equal(warnings.length, 5);
  });

  it("HostSysctls enables forwarding, warns once about a failed write, and repairs drift", () => {
    const host = new HostSysctls(
      { IPForwarding: undefined, ipv6Support: true, Standalone: false },
      { carriesWorkloads: true },
    );
    assert.deepEqual(run(host, kernel), { failures: [], drift: [] });
    assert.ok(kernel.writes.includes("net/ipv4/ip_forward=1"));
    assert.ok(kernel.writes.includes("net/ipv6/conf/all/forwarding=1"));
    kernel.write("net/ipv4/ip_forward", "0");
    assert.deepEqual(run(host, kernel).drift, []);
    host.queueResync();
    assert.deepEqual(
      run(host, kernel).drift.map(({ name }) => name),
      ["net/ipv4/ip_forward"],
    );
    assert.equal(kernel.read("net/ipv4/ip_forward"), "1");
    const other = new FakeSysctls();
    other.failing = "ip_forward";
    const failingHost = new HostSysctls(
      { IPForwarding: undefined, ipv6Support: false, Standalone: false },
      { carriesWorkloads: true },
    );
    for (let i = 0; i < 2; i++) {
      run(failingHost, other);
      failingHost.queueResync();
    }
    assert.equal(warnings.length, 1);
    other.failing = undefined;
    other.write("net/ipv4/ip_forward", "0");
    other.failing = "ip_forward";
    run(failingHost, other);
    assert.match(
      failingHost.inspect(partialKernel({ sysctls: other }))[0]?.detail ?? "",
      /^0 instead of 1, and cannot be set: \S/,
    );
    other.failing = undefined;
    assert.deepEqual(
      failingHost.inspect(partialKernel({ sysctls: other })).map(({ detail }) => /cannot be set/.test(detail)),
      [true],
    );
    failingHost.queueResync();
    run(failingHost, other);
    other.write("net/ipv4/ip_forward", "0");
    assert.deepEqual(
      failingHost.inspect(partialKernel({ sysctls: other })).map(({ detail }) => detail),
      ["0 instead of 1"],
    );
    const off = new FakeSysctls();
    run(
      new HostSysctls({ IPForwarding: "Disabled", ipv6Support: true, Standalone: false }, { carriesWorkloads: true }),
      off,
    );
    assert.deepEqual(off.writes, ["net/netfilter/nf_conntrack_acct=1"]);
  });
});
