import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { Family } from "@bulrush/ip";
import { openRouteConnection, type Route, type RouteConnection } from "@bulrush/netlink";
import { kernelTests } from "@bulrush/testkit";
import { wireguardRule, planLeftovers, planRoutes, planRules } from "./plan-wireguard.ts";

const MARK = 0x20000000;
const NETWORKS = {
  4: { remote: "10.65.2.0/26", address: "10.65.3.1/32", local: "10.65.1.0/26", other: "172.16.0.0/12" },
  6: { remote: "fd00:65:2::/122", address: "fd00:65:3::1/128", local: "fd00:65:1::/122", other: "fd00:66::/64" },
} as const;

/** Returns the index of a veth that stands in for the WireGuard device. Routing does not depend on the link type. */
function deviceOf(routes: RouteConnection): number {
  if (routes.link("wg0") === undefined)
    routes.write({ kind: "add-veth", veth: { name: "wg0", up: true, peer: { name: "wg0peer" } } });
  return routes.link("wg0")?.index ?? assert.fail("no device");
}

kernelTests(import.meta.filename, () => {
  for (const family of [4, 6] as const satisfies Family[]) {
    const { address, remote, local, other } = NETWORKS[family];
    const table = family === 4 ? 1 : 2;

    test(`planRoutes() converges for IPv${family} and repairs external changes`, () => {
      const routes = openRouteConnection();
      const device = deviceOf(routes);
      const hosts = [{ publicKey: "k", endpoint: "", networks: [remote, address] }];
      const plan = (isKeyPublished: boolean) => {
        const unencrypted = isKeyPublished ? [local] : [local, remote, address];
        return planRoutes(
          table,
          device,
          { hosts, isKeyPublished, unencrypted },
          routes.routes({ family, table }),
          family,
        );
      };
      const reconcile = (isKeyPublished: boolean): void => {
        assert.deepEqual(routes.apply(plan(isKeyPublished)), []);
        assert.deepEqual(plan(isKeyPublished), [], "nothing is left to do");
      };
      const kinds = (): string[] =>
        routes
          .routes({ family, table })
          .map(({ destination, type = "unicast" }: Route) => `${destination} ${type}`)
          .sort();
      reconcile(false);
      assert.deepEqual(kinds(), [`${local} throw`, `${remote} throw`, `${address} throw`].sort());
      reconcile(true);
      const expected = [`${local} throw`, `${remote} unicast`, `${address} unicast`].sort();
      assert.deepEqual(kinds(), expected);
      // Simulate route changes by another process.
      routes.write({ kind: "replace-route", route: { destination: other, table, device } });
      routes.write({ kind: "delete-route", route: { destination: remote, table, device } });
      routes.write({ kind: "add-route", route: { destination: local, table, device, metric: 7 } });
      reconcile(true);
      assert.deepEqual(kinds(), expected);
      reconcile(false);
      assert.deepEqual(
        routes.apply(routes.routes({ family, table }).map((route) => ({ kind: "delete-route", route }))),
        [],
      );
      assert.deepEqual(kinds(), []);
      routes.close();
    });

    test(`planLeftovers() distinguishes a leftover IPv${family} rule from a foreign rule`, () => {
      const routes = openRouteConnection();
      const own = wireguardRule(family, 99, table, MARK);
      const stale = { ...own, table: 9 };
      routes.write({ kind: "add-rule", rule: own });
      routes.write({ kind: "add-rule", rule: stale });
      const command = `-${family} rule add not fwmark ${MARK}/${MARK} lookup 8 priority 99`;
      execFileSync("ip", command.split(" "));
      const plan = () => planLeftovers(own, routes.rules(family));
      assert.deepEqual(plan(), { rules: [stale], tables: [9], ownTable: table });
      assert.deepEqual(routes.apply(plan().rules.map((rule) => ({ kind: "delete-rule", rule }))), []);
      assert.deepEqual(plan(), { rules: [], tables: [], ownTable: table });
      const remaining = routes.rules(family).filter(({ priority }) => priority === 99);
      assert.deepEqual(new Set(remaining.map((rule) => rule.table)), new Set([table, 8]));
      assert.deepEqual(routes.apply(remaining.map((rule) => ({ kind: "delete-rule", rule }))), []);
      routes.close();
    });

    test(`planRules() converges for IPv${family} and removes other rules for the WireGuard table`, () => {
      const routes = openRouteConnection();
      const own = wireguardRule(family, 99, table, MARK);
      const foreign = { family, priority: 77, table: 7, mark: { value: 1, mask: 1 } } as const;
      routes.write({ kind: "add-rule", rule: foreign });
      routes.write({ kind: "add-rule", rule: { ...own, priority: 50 } });
      assert.deepEqual(routes.apply(planRules(own, table, routes.rules(family))), []);
      assert.deepEqual(planRules(own, table, routes.rules(family)), []);
      assert.deepEqual(
        routes.rules(family).filter((rule) => rule.table === table),
        [own],
      );
      assert.deepEqual(routes.apply(planRules(undefined, table, routes.rules(family))), []);
      assert.deepEqual(
        routes.rules(family).filter((rule) => rule.table === table || rule.table === 7),
        [foreign],
      );
      routes.close();
    });
  }
});
