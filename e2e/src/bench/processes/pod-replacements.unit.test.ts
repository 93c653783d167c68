import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { MIXES } from "./mixes.ts";
import { PodReplacements } from "./pod-replacements.ts";
import { nodeName, SIZES, Workload, type Write } from "./workload.ts";

interface PodObject {
  readonly metadata: { readonly uid: string };
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly podIP: string };
}

for (const [name, mixOf] of Object.entries(MIXES))
  test(`in the ${name} mix, a new remote pod gets the address that has been free the longest`, () => {
    const workload = new Workload(SIZES.small, mixOf(SIZES.small));
    const store = new Map(workload.all());
    const free: PodObject[] = [];
    let creations = 0;
    const applyPod = ([key, object]: Write): void => {
      const pod = must(object ?? store.get(key), "a pod to delete") as PodObject;
      assert.notEqual(pod.spec.nodeName, nodeName(0));
      if (object === undefined) return void free.push(pod);
      const previous = must(free.shift(), "a free address");
      assert.equal(free.length, 5);
      assert.equal(pod.status.podIP, previous.status.podIP);
      assert.notEqual(pod.metadata.uid, previous.metadata.uid);
      assert.ok(!store.has(key), `${key} has existed before`);
      creations++;
    };

    const replacements = new PodReplacements(workload);
    const writes = replacements.freeAddresses(5);
    for (let event = 0; event < 600; event++) writes.push(...replacements.nextEvent());
    for (const write of writes) {
      if (write[0].startsWith("/registry/pods/")) applyPod(write);
      store.set(...write);
    }
    assert.equal(creations, 300);
    const blocks = JSON.stringify([...store].filter(([key]) => key.includes("/ipamblocks/")));
    assert.equal(blocks.match(/"pod":/g)?.length, 145);
  });
