import assert from "node:assert/strict";
import { test } from "node:test";
import { podOwner } from "./pod-owner.ts";

test("the revisions of a Deployment or an Argo Rollout have one owner", () => {
  for (const label of ["pod-template-hash", "rollouts-pod-template-hash"])
    assert.equal(
      podOwner("shop/web-6cf78c66c5-x7k2p", "web-6cf78c66c5-", new Map([[label, "6cf78c66c5"]])),
      "shop/web",
    );
});
