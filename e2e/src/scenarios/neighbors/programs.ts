/** Neighbors whose real programs run on the nodes. Their packages are only unpacked, so each is configured here. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { parseAllDocuments } from "yaml";
import { REPOSITORY } from "../../harness/paths.ts";
import { hostAddresses, POD_CIDRS } from "../../harness/real-cluster/addresses.ts";
import { echoProgram, tailscalePrograms } from "../../harness/real-cluster/tools.ts";
import { Host, PORT } from "./host.ts";
import { type Checks, probes } from "./probes.ts";
import { type Node, NODE_PORT, type NeighborsTestbed } from "./testbed.ts";

const onEach = (nodes: readonly Node[], script: string) => Promise.all(nodes.map((node) => node.shell(script)));

export async function tailscale({ router, nodes, client }: NeighborsTestbed): Promise<Checks> {
  const bin = await tailscalePrograms();
  const control = `http://${router.addresses[0]}:9911`;
  await router.daemon(`${bin}/tailnet ${router.addresses[0]}`);
  await router.until(`busybox wget -qO- ${control}/approve`);
  for (const node of nodes) {
    // k3s keeps flannel's bridge and masquerading, but has no VXLAN.
    await node.shell("ip link delete flannel.1; ip link delete flannel-v6.1");
    await node.daemon(`${bin}/tailscaled --no-logs-no-support --statedir=/var/lib/tailscale --port=41641`);
    await node.until("test -S /run/tailscale/tailscaled.sock");
    const routes = `--accept-routes --advertise-routes=${node.podCidrs.join()}`;
    await node.shell(`${bin}/tailscale up --login-server=${control} --timeout=2m --accept-dns=false ${routes}`);
    node.internalIps = (await node.shell(`${bin}/tailscale ip`)).split("\n");
  }
  await router.shell(`busybox wget -qO- ${control}/approve`);
  for (const node of nodes) await node.until("[[ $(ip route show table 52) = *10.244.* ]]");
  return { pods: probes(client, nodes[1].internalIps, PORT), own: probes(nodes[0], nodes[1].internalIps, PORT) };
}

export async function podman({ router, nodes: [node, other], server }: NeighborsTestbed): Promise<Checks> {
  const PUBLISHED_PORT = 8081;
  const container = new Host("container", node.sandbox, ["10.89.0.2"], true);
  const command = "podman --storage-driver=vfs --cgroup-manager=cgroupfs --events-backend=none --runtime=crun";
  await node.shell(`
    mount -t cgroup2 -o ro cgroup2 /sys/fs/cgroup
    cp -r ${dirname(await echoProgram())} /var/lib/image
    ${command} network create --subnet=10.89.0.0/24 applications`);
  const [published] = node.addresses;
  return {
    exercise: async () => {
      await node.shell(`
        ${command} rm --force --ignore --time=0 echo
        ${command} run --detach --name=echo --cgroups=disabled --ulimit=host --network=applications \\
          --ip=${container.addresses[0]} --publish=${PUBLISHED_PORT}:${PORT} --rootfs /var/lib/image /echo serve ${PORT}
        ln -sf "$(${command} inspect --format='{{.NetworkSettings.SandboxKey}}' echo)" /run/netns/container`);
      await container.until("[[ $(ss -Hlt) ]]");
    },
    pods: probes(server, [published], PUBLISHED_PORT, ["tcp"]),
    own: [
      ...[router, node, other].flatMap((from) => probes(from, [published], PUBLISHED_PORT, ["tcp"])),
      ...probes(container, router.addresses.slice(0, 1), PORT),
      ...probes(node, container.addresses, PORT),
    ],
  };
}

/** Returns the manifests of the guide for standalone hosts, with the name and addresses of `node`. */
function guideManifests({ name, addresses }: Node): Resource[] {
  const page = readFileSync(join(REPOSITORY, "docs/how-to/standalone-host.md"), "utf8");
  const [, example = ""] = /^```yaml\n([^]*?)^```$/m.exec(page) ?? [];
  const text = example
    .replaceAll("web-1", name)
    .replace("192.0.2.1", addresses[0])
    .replace("2001:db8::1", addresses[1]);
  return parseAllDocuments(text).map((document) => document.toJS() as Resource);
}

export async function docker({ router, nodes: [node, other], server }: NeighborsTestbed): Promise<Checks> {
  /** The guide's policy allows the first published port. It also allows the port on which the container listens. */
  const [ALLOWED_PORT, DENIED_PORT] = [443, 8081];
  const container = new Host("container", node.sandbox, ["10.89.0.2"], true);
  // Otherwise containerd would create /opt/containerd, and dockerd would raise kernel limits, on the real machine.
  node.sandbox.write(
    "containerd.toml",
    'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n',
  );
  node.sandbox.write("daemon.json", {});
  await node.shell("mount --bind -o ro /proc/sys/kernel /proc/sys/kernel");
  await node.daemon("containerd --config=containerd.toml");
  await node.until("test -S /run/containerd/containerd.sock");
  await node.daemon(
    "dockerd --config-file=$PWD/daemon.json --containerd=/run/containerd/containerd.sock --storage-driver=vfs --bip=10.89.0.1/24",
  );
  await node.until("docker version");
  await node.shell(`tar -cC ${dirname(await echoProgram())} echo | docker import - echo`);
  await router.shell(`ip route add ${container.addresses[0]} via ${node.addresses[0]}`);

  const published = (from: Host, port: number) => probes(from, [node.addresses[0]], port, ["tcp"]);
  const outbound = probes(container, router.addresses.slice(0, 1), PORT);
  return {
    exercise: async () => {
      await node.shell(`
        docker ps --all --quiet | xargs --no-run-if-empty docker rm --force
        docker run --detach --name=echo --publish={${ALLOWED_PORT},${DENIED_PORT}}:${PORT} echo /echo serve ${PORT}
        ln -sf "$(docker inspect --format='{{.NetworkSettings.SandboxKey}}' echo)" /run/netns/container`);
      await container.until("[[ $(ss -Hlt) ]]");
    },
    pods: published(server, DENIED_PORT),
    own: [
      ...[router, node, other].flatMap((from) => published(from, DENIED_PORT)),
      ...outbound,
      ...probes(node, container.addresses, PORT),
    ],
    hostPolicy: {
      manifests: guideManifests(node),
      allowed: [...published(router, ALLOWED_PORT), ...probes(router, node.addresses, PORT, ["tcp"]), ...outbound],
      denied: [...published(router, DENIED_PORT), ...probes(router, container.addresses, PORT, ["tcp"])],
    },
  };
}

/** The ports that a host firewall opens: the nodes' own server, and flannel's. */
const OPEN_PORTS = [`${PORT}/tcp`, `${PORT}/udp`, "8472/udp"];

async function firewallChecks({ router, nodes }: NeighborsTestbed, reload: string): Promise<Checks> {
  const CLOSED_PORT = 81;
  await nodes[0].serve(CLOSED_PORT);
  return {
    exercise: async () => void (await onEach(nodes, reload)),
    own: probes(nodes[0], nodes[0].addresses, CLOSED_PORT),
    blocked: probes(router, nodes[0].addresses, CLOSED_PORT),
  };
}

export async function firewalld(testbed: NeighborsTestbed): Promise<Checks> {
  const start = async (node: Node): Promise<void> => {
    await node.shell(`
      iptables-save >rules.v4; ip6tables-save >rules.v6
      mkdir /run/dbus; echo messagebus:x:999:999::/:/bin/false >>/etc/passwd
      # Without polkit, firewalld obeys root.
      mount -t tmpfs tmpfs /usr/share/dbus-1/system-services`);
    await node.daemon("dbus-daemon --system --nofork --nosyslog");
    await node.until("test -S /run/dbus/system_bus_socket");
    await node.daemon("firewalld --nofork --log-target=console");
    await node.until("firewall-cmd --state");
    await node.shell(`
      firewall-cmd --permanent --add-port={${OPEN_PORTS.join()}}
      firewall-cmd --permanent --zone=trusted --add-source={${POD_CIDRS.join()}}`);
  };
  await Promise.all(testbed.nodes.map(start));
  // firewalld flushes iptables. On a real node, flannel and kube-proxy restore their rules.
  return firewallChecks(testbed, "firewall-cmd --reload; iptables-restore rules.v4; ip6tables-restore rules.v6");
}

export async function ufw(testbed: NeighborsTestbed): Promise<Checks> {
  await onEach(
    testbed.nodes,
    `cp /usr/share/ufw/{ufw.conf,iptables/*.rules} /etc/ufw
    for port in ${OPEN_PORTS.join(" ")}; do ufw allow $port; done
    for cidr in ${POD_CIDRS.join(" ")}; do
      ufw allow from $cidr; ufw route allow from $cidr; ufw route allow to $cidr
    done
    ufw logging off
    ufw --force enable`,
  );
  return firewallChecks(testbed, "ufw reload");
}

export async function keepalived({ router, nodes, client }: NeighborsTestbed): Promise<Checks> {
  const [address] = hostAddresses(100);
  for (const node of nodes) {
    await node.shell("echo 0 >/run/preference");
    node.sandbox.write(
      "keepalived.conf",
      `track_file preference {\n file /run/preference\n }
      vrrp_instance nodes {
        interface eth0
        virtual_router_id 7
        priority 100
        version 3
        advert_int 0.5
        virtual_ipaddress {\n ${address}/24\n }
        track_file {\n preference\n }
      }\n`,
    );
    await node.daemon("keepalived --dont-fork --log-console --no-syslog --vrrp --use-file=$PWD/keepalived.conf");
  }
  let [master, backup] = nodes;
  return {
    // The old master releases the address only when it receives the new master's advertisement.
    exercise: async () => {
      [master, backup] = [backup, master];
      await master.shell("echo 50 >/run/preference");
      await backup.shell("echo 0 >/run/preference");
      await master.until(`[[ $(ip address show to ${address}) ]]`);
      await backup.until(`[[ ! $(ip address show to ${address}) ]]`);
    },
    pods: [...probes(router, [address], NODE_PORT), ...probes(client, [address], PORT, ["tcp"])],
    own: probes(router, [address], PORT, ["tcp"]),
  };
}

export async function frr({ nodes }: NeighborsTestbed): Promise<Checks> {
  for (const [node, other] of [nodes, [nodes[1], nodes[0]]] as const) {
    await node.shell("mkdir /run/frr; echo frrvty:x:999:root >>/etc/group");
    for (const daemon of ["zebra", "bfdd"]) {
      await node.daemon(`/usr/lib/frr/${daemon} -u root -g root -f /dev/null --log stdout`);
      await node.until(`test -S /run/frr/${daemon}.vty`);
    }
    // The multiplier lets a session survive a busy machine.
    const peers = other.addresses.map(
      (peer, family) => `peer ${peer} local-address ${node.addresses[family]}\ndetect-multiplier 20\nexit`,
    );
    await node.shell(`vtysh -c 'configure\nbfd\n${peers.join("\n")}'`);
  }
  const counters = async (name: string): Promise<number[]> =>
    (await onEach(nodes, "vtysh -c 'show bfd peers counters json'"))
      .flatMap((output) => JSON.parse(output) as Record<string, number>[])
      .map((session) => session[name] ?? Number.NaN);
  return {
    exercise: async () => {
      await waitFor("the BFD sessions", async () => assert.deepEqual(await counters("session-up"), [1, 1, 1, 1]));
      const before = await counters("control-packet-input");
      await waitFor("more BFD packets in every session", async () =>
        (await counters("control-packet-input")).every((count, i) => count > (before[i] ?? count)),
      );
      assert.deepEqual(await counters("session-down"), [0, 0, 0, 0]);
    },
  };
}
