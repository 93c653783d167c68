import assert from "node:assert/strict";
import { test } from "node:test";
import { launchPage, skipWithoutBrowser, waitForText, watchFaults } from "./browser.ts";
import { startConsoleFixture } from "./fixture.ts";
import { simulatedNode, TEAMS } from "./large-cluster.ts";

test("the console stays bounded with many agents and namespaces", { skip: skipWithoutBrowser() }, async (t) => {
  const fixture = await startConsoleFixture({ typhas: 2, nodes: 250 });
  t.after(() => fixture.stop());
  const page = await launchPage();
  t.after(() => page.browser().close());
  const faults = watchFaults(page);
  const open = (route: string) => page.goto(`${fixture.urls[0]}#/${route}`);

  await open("clients");
  await waitForText(page, /250 of 250[\s\S]*Show more \(150 remaining\)/);
  await page.type("main input", simulatedNode(247));
  await waitForText(page, /\b1 of 250/);

  // The demo has three namespaces. Those with denied flows are never grouped.
  await open("map");
  await waitForText(page, new RegExp(`Showing 20 of ${TEAMS + 3} namespaces[\\s\\S]*lab\\s+shop\\s+denied`));
  await page.waitForSelector(".map-canvas canvas");
  assert.equal(await page.evaluate("document.querySelector('.map-canvas')._cyreg.cy.nodes('.namespace').length"), 20);

  // The five pods of each Deployment are one workload.
  await open("map?namespace=team-297&search=team-298");
  await waitForText(page, /team-298\s+api\s+allowed\s+TCP 8443/);
  assert.deepEqual(faults, []);
});
