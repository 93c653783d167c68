import assert from "node:assert/strict";
import { test } from "node:test";
import { node, PASSWORD, renderFor, resource } from "../testing/resources.ts";

const NODES = [node(1), node(2), node(3)];
const INCOMPLETE = { incomplete: true, password: PASSWORD };

const cases: [peer: object, heldNodes: number[], settings?: object][] = [
  [INCOMPLETE, [1, 2, 3]],
  [INCOMPLETE, [], { nodeMeshPassword: PASSWORD }],
  [{ ...INCOMPLETE, filters: ["f"] }, [1, 2, 3], { nodeMeshPassword: PASSWORD }],
  [{ ...INCOMPLETE, node: "n1", peerIP: "192.0.2.2" }, [1, 2]],
  [{ ...INCOMPLETE, node: "n1", reversePeering: "Manual" }, [1]],
  [{ ...INCOMPLETE, peerSelector: "has(rr)" }, []],
  [{ ...INCOMPLETE, peerIP: "192.0.2.254" }, []],
  [{ ...INCOMPLETE, asNumber: 65_000 }, []],
  [{ peerSelector: "all()", pasword: PASSWORD }, [1, 2, 3]],
  [{ peerSelecter: "all()", password: PASSWORD }, [1, 2, 3]],
];

for (const [spec, heldNodes, settings = {}] of cases)
  test(`the BGPPeer ${JSON.stringify(spec)} holds the configuration of nodes [${heldNodes.join()}]`, () => {
    const base = [...NODES, resource("BGPConfiguration", "default", settings)];
    for (const id of [1, 2, 3]) {
      const { text, problems } = renderFor(id, [...base, resource("BGPPeer", "bad", spec)]);
      assert.equal(text, heldNodes.includes(id) ? undefined : renderFor(id, base).text);
      assert.equal(/BGPPeer bad is invalid.*not updated/.test(problems.join()), heldNodes.includes(id));
    }
  });
