import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Interfaces } from "../../kernel/interfaces.ts";
import { runApply } from "../../testing/apply.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeFiles } from "../../testing/fake-files.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { encapsulation } from "../../testing/messages.ts";
import { MtuFile } from "./mtu-file.ts";
import { Underlay } from "./underlay.ts";

const PATH = "/var/lib/calico/mtu";

describe("MtuFile", () => {
  const setUp = (settings: Record<string, string> = {}) => {
    const config = testConfig({ MTUFile: PATH, ...settings });
    const interfaces = new Interfaces();
    const link = (name: string, mtu: number, up = true): void =>
      void interfaces.put(name, { name, index: 2, up, mtu, addresses: new Set() });
    const underlay = new Underlay(config, interfaces);
    const file = new MtuFile(config, underlay);
    const files = new FakeFiles();
    const apply = () =>
      runApply({ files, routes: new FakeHost().routes }, (context) => {
        underlay.apply(context);
        file.apply(context);
      }).failures;
    return { apply, interfaces, link, file, files, underlay };
  };

  const CASES: readonly (readonly [string, Record<string, boolean>, Record<string, string>, string])[] = [
    ["without a tunnel", {}, {}, "1500"],
    ["with IPIP", { ipip_enabled: true }, {}, "1480"],
    ["with IPv4 VXLAN", { vxlan_enabled: true }, {}, "1450"],
    ["with dual-stack VXLAN", { vxlan_enabled: true, vxlan_enabled_v6: true }, {}, "1430"],
    ["with IPv6 VXLAN when IPv6 is disabled", { vxlan_enabled_v6: true }, { Ipv6Support: "false" }, "1500"],
    ["with WireGuard", { ipip_enabled: true }, { WireguardEnabled: "true" }, "1440"],
    ["with IPv6 WireGuard", {}, { WireguardEnabledV6: "true" }, "1420"],
    [
      "with configured tunnel MTUs",
      { ipip_enabled: true, vxlan_enabled: true },
      { IpInIpMtu: "1300", VXLANMTU: "1400" },
      "1300",
    ],
  ];
  for (const [condition, tunnels, settings, mtu] of CASES)
    it(`writes ${mtu} ${condition}`, () => {
      const { apply, file, files, link } = setUp(settings);
      link("eth0", 1500);
      file.onUpdate(encapsulation(tunnels));
      assert.deepEqual(apply(), []);
      assert.deepEqual([...files.contents], [[PATH, mtu]]);
    });

  it("follows the host MTU and writes only when the value changes", () => {
    const { apply, file, files, interfaces, link } = setUp();
    files.contents.set(PATH, "1450");
    link("eth0", 1500);
    assert.deepEqual([apply(), files.writes], [[], []], "the encapsulation is not known yet");
    file.onUpdate(encapsulation({ vxlan_enabled: true }));
    apply();
    assert.deepEqual(files.writes, []);
    link("eth0", 1400);
    apply();
    assert.equal(files.contents.get(PATH), "1350");
    interfaces.put("eth0", undefined);
    apply();
    assert.equal(files.contents.get(PATH), "1410", "the fallback MTU of 1460 minus the VXLAN overhead");
  });

  for (const [holder, settings, mtu] of [
    [{ name: "bond0.7", mtu: 1400 }, {}, "1380"],
    [{ name: "wg0", mtu: 1420 }, { WireguardEnabled: "true" }, "1360"],
    [{ name: "dummy0", mtu: 65_535, isDummy: true }, {}, "1480"],
    [{ name: "wireguard.cali", mtu: 1000 }, { WireguardEnabled: "true" }, "1440"],
  ] as const)
    it(`writes ${mtu} with IPIP if ${holder.name} has the node's address`, () => {
      const { apply, file, files, interfaces, link, underlay } = setUp({ FelixHostname: "oak", ...settings });
      link("eth0", 1500);
      interfaces.put(holder.name, { ...holder, index: 3, up: true, addresses: new Set(["192.0.2.1"]) });
      const node = { hostname: "oak", ipv4_addr: "192.0.2.1/24", ipv6_addr: "", asnumber: "" };
      underlay.onUpdate({ msg: "HostMetadataUpdate", ...node });
      file.onUpdate(encapsulation({ ipip_enabled: true }));
      apply();
      assert.equal(files.contents.get(PATH), mtu);
    });

  it("reports a failed write and retries it", () => {
    const { apply, file, files } = setUp();
    file.onUpdate(encapsulation({}));
    files.isFull = true;
    assert.match(apply()[0]?.cause ?? "", /no space left/);
    files.isFull = false;
    assert.deepEqual(apply(), []);
    assert.equal(files.contents.get(PATH), "1460");
  });

  it("writes nothing when MTUFile is none", () => {
    const { apply, file, files } = setUp({ MTUFile: "none" });
    file.onUpdate(encapsulation({}));
    assert.deepEqual([apply(), files.writes], [[], []]);
  });
});
