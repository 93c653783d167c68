import { it } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { IP, TunnelLab } from "../../testing/tunnel-lab.ts";

const { elm, elm6, elmListed, neighborPod, oak, oak6, outside, outside6, pod, pod6, service, stranger } = IP;

kernelTests(
  import.meta.filename,
  () => {
    const lab = new TunnelLab();

    it("restricts Geneve, GRE, ERSPAN and IP-in-IP devices to their peers", async () => {
      await lab.start();
      for (const [type, target] of [
        ["geneve id 1 dstport 7000", 7000],
        ["gre", "ip 47"],
        ["gretap", "ip 47"],
        ["erspan seq key 1", "ip 47"],
        ["ipip", "ip 4"],
        ["sit", "ip 41"],
        ["geneve id 2 dstport 7006", 7006],
        ["ip6gre", "ip 47"],
        ["ip6gretap", "ip 47"],
        ["ip6erspan seq key 1", "ip 47"],
        ["ip6tnl mode any", "ip 41"],
      ] as const) {
        const isIpv6 = type.startsWith("ip6") || target === 7006;
        const [local, peer, other, from] = isIpv6
          ? [oak6, outside6, IP.stranger6, pod6]
          : [oak, outside, stranger, pod];
        await lab.waitFor([other, local, target, "delivered"]);
        lab.addDevice(0, `${type} remote ${peer}${typeof target === "number" ? "" : ` local ${local}`}`);
        await lab.waitFor([other, local, target, "dropped"]);
        await lab.expect([
          [peer, local, target, "delivered"],
          [from, local, target, "dropped"],
          [from, peer, target, "dropped"],
          [from, isIpv6 ? elm6 : elm, target, "dropped"],
        ]);
        lab.run("ip link del t0");
      }
    });

    it("accepts nodes and the gateways of routes on devices without a remote address", async () => {
      lab.addDevice(0, `ipip local ${oak}`);
      lab.addDevice(1, "geneve external dstport 6635");
      lab.run(`ip route add 10.99.0.0/24 via ${outside} dev t0 onlink`);
      await lab.start();
      await lab.expect([
        [elm, oak, "ip 4", "delivered"],
        [outside, oak, "ip 4", "delivered"],
        [stranger, oak, "ip 4", "dropped"],
        [elm, oak, 6635, "delivered"],
        [outside, oak, 6635, "delivered"],
        [pod, oak, 6635, "dropped"],
      ]);
    });

    it("drops packets that IPVS sends to a tunnel port", async () => {
      lab.addDevice(0, `vxlan id 1 dstport 8472 local ${oak} remote ${elm}`);
      lab.addDevice(1, "dummy");
      lab.run(`ip addr add ${service} dev t1`);
      for (const [front, backend] of [
        [`${oak}:30000`, `${oak}:8472`],
        [`${oak}:30001`, `${elm}:8472`],
        [`${oak}:30002`, `${pod}:5000`],
        [`${oak}:30003`, `${oak}:5000`],
        [`${service}:8472`, `${oak}:8472`],
        [`${service}:4789`, `${neighborPod}:4789`],
      ])
        lab.run("ipvsadm --restore", `-A -u ${front} -s rr\n-a -u ${front} -r ${backend} -m\n`);
      lab.run("sysctl -qw net.ipv4.vs.conntrack=1");
      await lab.start();
      await lab.expect([
        [elm, oak, 8472, "delivered"],
        [elm, oak, 30_003, "delivered"],
        [elm, oak, 30_000, "dropped"],
        [elm, service, 8472, "dropped"],
        [elmListed, oak, 30_001, "dropped"],
        [outside, oak, 30_001, "dropped"],
        [pod, oak, 30_000, "dropped"],
        [pod, oak, 30_001, "dropped"],
        [elm, oak, 30_002, "forwarded", 8472],
        [pod, elm, 8472, "dropped", 5000],
        [pod, service, 4789, "forwarded"],
      ]);
    });
  },
  { keepRoot: true },
);
