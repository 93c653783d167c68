import assert from "node:assert/strict";
import { test } from "node:test";
import { hasErrno, isNotFound, NetlinkError } from "./errors.ts";
import { errnoName } from "./system/errno.ts";

test("isNotFound() and hasErrno() match on the errno name", () => {
  const error = (name: string): NetlinkError =>
    new NetlinkError("x", { code: "NETLINK_REFUSED", op: "x", errno: 1, errnoName: name });
  for (const name of ["ENOENT", "ESRCH", "ENODEV", "EADDRNOTAVAIL"]) assert.ok(isNotFound(error(name)), name);
  assert.ok(hasErrno(error("EEXIST"), "EEXIST"));
  assert.ok(!isNotFound(error("EEXIST")));
  assert.ok(hasErrno(error("EBUSY"), "EPERM", "EBUSY"));
  assert.ok(!hasErrno(new Error("EBUSY"), "EBUSY"));
});

test("errnoName() names the errno values that netlink returns", () => {
  const names = {
    2: "ENOENT",
    11: "EAGAIN",
    16: "EBUSY",
    17: "EEXIST",
    23: "ENFILE",
    34: "ERANGE",
    40: "ELOOP",
    85: "ERESTART",
    90: "EMSGSIZE",
    95: "EOPNOTSUPP",
    105: "ENOBUFS",
  };
  for (const [number, name] of Object.entries(names)) assert.equal(errnoName(Number(number)), name);
  assert.equal(errnoName(999), "E999");
});
