import assert from "node:assert/strict";
import { test } from "node:test";
import { updateOf } from "../testing/updates.ts";
import { StaticNamespaces } from "./static-namespaces.ts";

const SAVED = [updateOf({ type: "Scope" }, { namespaces: ["saved"] })];
/** The kubelet gives a static pod a hash as its UID. */
const staticPod = (namespace: string) => ({ uid: "0123456789abcdef0123456789abcdef", workload: `${namespace}/pod` });
const ORDINARY_POD = { uid: "01234567-89ab-cdef-0123-456789abcdef", workload: "shop/pod" };

test("lists the namespaces of static pods oldest first, and only when they change", () => {
  const changes: (readonly string[])[] = [];
  const namespaces = new StaticNamespaces((changed) => changes.push(changed));
  namespaces.onRestored(SAVED);
  namespaces.onSandboxes([staticPod("new"), staticPod("saved"), ORDINARY_POD]);
  namespaces.onSandboxes([staticPod("saved"), staticPod("new")]);
  namespaces.onSandboxes([]);
  namespaces.onRestored(SAVED);
  assert.deepEqual(changes, [["saved"], ["saved", "new"], []]);
});
