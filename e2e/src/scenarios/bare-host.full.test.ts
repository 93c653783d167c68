import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { Explainer, type FlowEnd } from "@bulrush/verdict";
import { STEPS, TCP_PORTS } from "./bare-host.ts";

const PEERS = { peer1: "192.0.2.2", peer2: "192.0.2.3" } as const;
/** The failsafe ports that the bare-host scenario probes. */
const FAILSAFE = {
  apiVersion: "projectcalico.org/v3",
  kind: "FelixConfiguration",
  metadata: { name: "default" },
  spec: {
    failsafeInboundHostPorts: [22, 2379].map((port) => ({ protocol: "tcp", port })),
    failsafeOutboundHostPorts: [
      { protocol: "udp", port: 53 },
      { protocol: "tcp", port: 2379 },
    ],
  },
};

// `explain` must predict the verdicts that the bare-host scenario observes with real packets.
for (const { name, resources, open, egressAllowed, repliesDropped = [] } of STEPS)
  test(`explain agrees with the bare-host scenario: ${name}`, () => {
    const explainer = new Explainer();
    explainer.update(convertResources([...resources, FAILSAFE]).updates);
    const hasEndpoint = resources.some(({ kind }) => kind === "HostEndpoint");
    const bare: FlowEnd = hasEndpoint ? { hostEndpoint: "bare/bare-eth0" } : { address: "192.0.2.1" };
    const connects = (source: FlowEnd, destination: FlowEnd, protocol: string, port: number): boolean =>
      explainer.explain({ source, destination, protocol, port }).verdict === "allow";
    for (const [peer, address] of Object.entries(PEERS)) {
      const allowsIngress = (protocol: string, port: number): boolean => connects({ address }, bare, protocol, port);
      const allowsEgress = (protocol: string, port: number): boolean => connects(bare, { address }, protocol, port);
      for (const port of TCP_PORTS) {
        const isFailsafe = port === 22 || port === 2379;
        // `explain` evaluates only a flow's first packet, so a flow whose replies are dropped counts as allowed.
        const isOpen = open === "everything" || isFailsafe || [...open, ...repliesDropped].includes(`${peer}:${port}`);
        assert.equal(allowsIngress("tcp", port), isOpen, `${peer} to ${port}`);
      }
      assert.equal(allowsIngress("udp", 5000), open === "everything", `${peer} over UDP`);
      assert.deepEqual(
        [allowsEgress("tcp", 8081), allowsEgress("udp", 5000)],
        [egressAllowed, egressAllowed],
        `to ${peer}`,
      );
      assert.deepEqual([allowsEgress("udp", 53), allowsEgress("tcp", 2379)], [true, true], `failsafes to ${peer}`);
    }
  });
