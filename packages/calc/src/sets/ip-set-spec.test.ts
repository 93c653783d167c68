import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector } from "@bulrush/selector";
import { namedPortSet, selectorSet, serviceSet } from "./ip-set-spec.ts";

test("selectorSet() matches known IP set IDs", () => {
  for (const [text, id] of [
    ["all()", "s:5y5I3VdRZfDU01O--xXAPx2yxCQQqMf0M6IWug"],
    ["global()", "s:fiJDJdBoaP_zQxty70sMjIrxwAb5lgM6LYCAow"],
    ['b == "b"', "s:8Fb8HeM2GAxsfgNYVjbNrgSZ2H4cZJI8ODNBVg"],
    ["!(!has(zone) || has(gpu))", "s:ae1y0Dhhsz_DDxTyB7Z6jU5G84W_lLmwRqoyaQ"],
    ['(a == "b") && (!(has(canary)))', "s:k4tXvORadxhurZ1X9JxsBmQFaO2_zN5rY3dYuw"],
  ] as const)
    assert.equal(selectorSet(parseSelector(text)).id, id, text);
});

test("namedPortSet() matches a known IP set ID", () => {
  assert.equal(namedPortSet(parseSelector("all()"), "tcp", "http").id, "n:cl9_Kgeu4H0OGLbhovVR3NBLUOZscKeMK1Mu4A");
});

test("serviceSet() matches known IP set IDs", () => {
  assert.equal(serviceSet("shop/cart", true).id, "svc:whfywhJOILB-_z1R002xyIPi8OAx5NseyDvddw");
  assert.equal(serviceSet("shop/cart", false).id, "svcnoport:_3kvS4vpE69vGibofPE6tv0EbrhmMBHnDFo7NA");
});
