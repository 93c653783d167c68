import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRoute, routeHash } from "./use-route.ts";

test("a page and its query survive a round trip through the URL fragment", () => {
  const query = { from: "shop/web", to: "10.0.0.1", port: "80" };
  const hash = routeHash("explain", query);
  assert.equal(hash, "#/explain?from=shop%2Fweb&to=10.0.0.1&port=80");
  const route = parseRoute(hash);
  assert.deepEqual([route.page, Object.fromEntries(route.query)], ["explain", query]);
});

test("a missing or unknown page defaults to the map", () => {
  for (const hash of ["", "#", "#/", "#/nowhere", "#//fleet"]) assert.equal(parseRoute(hash).page, "map");
  assert.equal(routeHash("fleet"), "#/fleet");
});
