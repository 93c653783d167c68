import assert from "node:assert/strict";
import { test } from "node:test";
import { Cgroup, findHierarchies } from "./cgroups.ts";

const HYBRID = `
26 25 0:23 / /sys/fs/cgroup/unified rw,nosuid shared:5 - cgroup2 cgroup2 rw,nsdelegate
27 25 0:24 / /sys/fs/cgroup/systemd rw,nosuid shared:6 - cgroup cgroup rw,xattr,name=systemd
30 25 0:27 / /sys/fs/cgroup/cpuset rw,nosuid shared:9 - cgroup cgroup rw,cpuset
31 25 0:28 / /sys/fs/cgroup/cpu,cpuacct rw,nosuid shared:10 - cgroup cgroup rw,cpu,cpuacct
`;

test("uses the caller's mounted v1 cgroups on a hybrid system", () => {
  assert.deepEqual(
    findHierarchies(HYBRID, "4:rdma:/\n3:cpu,cpuacct:/user.slice\n1:name=systemd:/a.scope\n0::/a.scope\n"),
    [
      { directory: "/sys/fs/cgroup/cpu,cpuacct/user.slice", controllers: "cpu,cpuacct" },
      { directory: "/sys/fs/cgroup/systemd/a.scope", controllers: "name=systemd" },
    ],
  );
});

test("mounts co-mounted controllers together and links their names", () => {
  const script = new Cgroup(findHierarchies(HYBRID, "3:cpu,cpuacct:/\n")).mountScript();
  assert.match(script, /-o cpu,cpuacct cgroup \/sys\/fs\/cgroup\/cpu,cpuacct$/m);
  assert.match(script, /^ln -s cpu,cpuacct \/sys\/fs\/cgroup\/cpu$/m);
});

test("accounts for a container that mounts only its own v1 subtree", () => {
  const mountinfo = "31 25 0:28 /docker/abc /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n";
  assert.equal(findHierarchies(mountinfo, "2:memory:/docker/abc/job\n")[0]?.directory, "/sys/fs/cgroup/memory/job");
});

test("uses the root on cgroup v2", () => {
  const mountinfo = "35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n";
  assert.deepEqual(findHierarchies(mountinfo, "0::/user.slice\n"), [{ directory: "/sys/fs/cgroup", controllers: "" }]);
});
