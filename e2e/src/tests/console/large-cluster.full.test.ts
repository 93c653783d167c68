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

  // The manager's status, which has the size of the cluster's state, also fills the header.
  await open("");
  await page.waitForSelector("body:has(header .tag) .edge.denied");
  const graphWorkers = () => page.workers().filter((worker) => worker.url().endsWith("graph-worker.js"));
  assert.equal(graphWorkers().length, 0, "the first page downloads no snapshot");

  await open("fleet");
  await waitForText(page, /250 of 250[\s\S]*Show more \(200 remaining\)/);
  await page.type("[type=search]", simulatedNode(247));
  await waitForText(page, /\b1 of 250/);

  await open("map?namespace=*&unused=1");
  await page.waitForSelector(".drawing:has(.edge.unused) [data-id='namespace:lab namespace:shop denied']");
  assert.equal(graphWorkers().length, 1);

  // The five pods of each Deployment are one workload.
  await open("map?unused=1&namespace=team-297&search=team-298");
  await page.waitForSelector("[data-id='namespace:team-298 team-297/api unused']");
  assert.deepEqual(faults, []);
});
