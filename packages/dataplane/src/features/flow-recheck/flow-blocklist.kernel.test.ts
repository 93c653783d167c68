import assert from "node:assert/strict";
import { once } from "node:events";
import { Socket } from "node:net";
import { after, before, describe, it, type TestContext } from "node:test";
import { closing, must } from "@bulrush/base";
import { openConntrack } from "@bulrush/netlink";
import { openSocketFd, withNetworkNamespace } from "@bulrush/netlink/testing";
import { openNftConnection } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { CniLab, podAddresses, SKIP_WITHOUT_CNI } from "../../testing/cni-lab.ts";
import { FlowBlocklist } from "./flow-blocklist.ts";

const SERVICE = ["10.96.0.1", "fd96::1"] as const;
const [AF_INET, AF_INET6, SOCK_STREAM] = [2, 10, 1];

/** Blocks real connections on a clock of its own, so that no test waits for the end of a hold. */
kernelTests(import.meta.filename, () => {
  let lab: CniLab;

  /** Connects to the echo server, holds the connection, and waits until a byte that it sends has been dropped. */
  async function hold(t: TestContext, client: string | undefined, address: string) {
    const open = () => openSocketFd(address.includes(":") ? AF_INET6 : AF_INET, SOCK_STREAM);
    const fd = client === undefined ? open() : withNetworkNamespace(`/run/netns/${client}`, open);
    // Without this option of net.Server, the socket would read before it is connected.
    const options = { fd, pauseOnCreate: true };
    const socket = new Socket(options).connect(80, address);
    await once(socket, "connect");
    const [conntrack, nft] = [openConntrack(), openNftConnection()];
    t.after(() => {
      socket.destroy();
      lab.nft("add table ip calico-blocklist; delete table ip calico-blocklist");
      lab.nft("add table ip6 calico-blocklist; delete table ip6 calico-blocklist");
      conntrack.close();
      nft.close();
    });
    // An earlier test's connection between other addresses may have had the same source port.
    const [entry] = conntrack.entriesWhere(
      ({ original: { destination, source, sourcePort } }) =>
        source === socket.localAddress && sourcePort === socket.localPort && destination === address,
    );
    const blocklist = new FlowBlocklist();
    const write = () => blocklist.write(nft, { monotonicMs: 0, unixMs: 0 });
    assert.equal(blocklist.add(must(entry, "an entry"), 0), "kept");
    write();
    const errors: unknown[] = [];
    socket.on("error", (error: NodeJS.ErrnoException) => errors.push(error.code));
    socket.write("x");
    await waitFor("a packet is dropped", () =>
      /counter packets [1-9]\d* bytes \d+ drop/.test(lab.run("nft list ruleset")),
    );
    return { blocklist, errors, entry: must(entry, "an entry"), socket, write };
  }

  for (const plugin of ["ptp", "bridge"] as const)
    describe(`the blocklist with the ${plugin} plugin`, { skip: SKIP_WITHOUT_CNI }, () => {
      before(async () => {
        if (lab === undefined) {
          lab = new CniLab();
          lab.run("ip -6 route add default via fd07::2");
          for (const [i, family] of ["ip", "ip6"].entries()) {
            const rule = `${family} daddr ${SERVICE[i]} dnat to ${podAddresses(3)[i]}`;
            lab.nft(`table ${family} proxy { chain p { type nat hook prerouting priority -100; ${rule}; }
              chain o { type nat hook output priority -100; ${rule}; }; }`);
          }
        }
        lab.attach(plugin, "client", 2);
        lab.attach(plugin, "server", 3);
        if (plugin === "bridge")
          for (const name of ["ip", "ip6"]) lab.run(`ip link set cni0 type bridge nf_call_${name}tables 1`);
        await lab.serve("server", 80);
      });
      after(() => {
        for (const name of ["client", "server"]) lab.detach(name);
      });

      for (const client of ["client", "ext", undefined])
        for (const address of [...podAddresses(3), ...SERVICE]) {
          if (client === "ext" && address !== podAddresses(3)[0]) continue;
          const name = `a connection from ${client ?? "the host"} to ${address}`;

          it(`delivers what ${name} sent while it was held, once it is released`, async (t) => {
            const { blocklist, entry, errors, socket, write } = await hold(t, client, address);
            assert.equal(socket.bytesRead, 0);
            blocklist.release(entry.flow);
            write();
            await waitFor("the byte is echoed", () => socket.resume().bytesRead === 1);
            assert.deepEqual(errors, []);
          });

          it(`releases ${name} after a restart and a reload of the table by nft`, async (t) => {
            const { entry, errors, socket } = await hold(t, client, address);
            const table = `table ${address.includes(":") ? "ip6" : "ip"} calico-blocklist`;
            lab.nft(`delete ${table}\n${lab.run(`nft list ${table}`)}`);
            using nft = closing(openNftConnection());
            const next = new FlowBlocklist();
            next.adopt(nft, { monotonicMs: 0, unixMs: 0 });
            const flows = next.flowsWhere(() => true);
            assert.deepEqual(flows, [entry.flow]);
            for (const flow of flows) next.release(flow);
            next.write(nft, { monotonicMs: 0, unixMs: 0 });
            await waitFor("the byte is echoed", () => socket.resume().bytesRead === 1);
            assert.deepEqual(errors, []);
          });

          for (const hasEntry of [true, false])
            it(`resets ${name} when its hold ends, ${hasEntry ? "with" : "without"} its entry`, async (t) => {
              const { blocklist, entry, errors, socket, write } = await hold(t, client, address);
              if (!hasEntry) entry.delete();
              blocklist.expire(must(blocklist.nextExpiryMs, "the end of the hold"));
              write();
              await waitFor("the connection is reset", () => socket.resume().destroyed);
              assert.deepEqual([errors, socket.bytesRead], [["ECONNRESET"], 0]);
            });
        }
    });
  after(() => lab?.close());
});
