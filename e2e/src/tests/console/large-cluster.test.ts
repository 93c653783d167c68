import assert from "node:assert/strict";
import { test } from "node:test";
import { launchPage, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { startConsoleFixture } from "./fixture.ts";
import { simulatedNode } from "./large-cluster.ts";

test("the console stays bounded with many agents and namespaces", { skip: skipWithoutBrowser() }, async (t) => {
  const fixture = await startConsoleFixture({ typhas: 2, nodes: 250 });
  t.after(() => fixture.stop());
  const page = await launchPage();
  t.after(() => page.browser().close());
  const faults = watchFaults(page);
  const open = (route: string) => page.goto(`${fixture.urls[0]}#/${route}`);

  await open("fleet");
  await waitForText(page, /250 of 250[\s\S]*Show more \(200 remaining\)/);
  await page.type("[type=search]", simulatedNode(247));
  await waitForText(page, /\b1 of 250/);

  await open("map?namespace=*&unused=1");
  await page.waitForSelector(".drawing:has(.edge.unused) [data-id='namespace:lab namespace:shop denied']");

  // The five pods of each Deployment are one workload.
  await open("map?unused=1&namespace=team-297&search=team-298");
  await page.waitForSelector("[data-id='namespace:team-298 team-297/api unused']");
  assert.deepEqual(faults, []);
});
