import assert from "node:assert/strict";
import { test } from "node:test";
import { KubeError, type KubeRequest, type KubeTransport } from "@bulrush/kube";
import { CALICO_CRD_V1 as V1, CALICO_V3 as V3 } from "@bulrush/model";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";
import { detectApiGroup } from "./detect-group.ts";
import { unusedGroup } from "./unused-group.ts";

function information(datastoreReady: boolean, annotations: object = {}, createdIn = 2020): object {
  const metadata = { name: "default", annotations, creationTimestamp: `${createdIn}-01-01T00:00:00Z` };
  return { metadata, spec: { datastoreReady } };
}

const READY = information(true);
const LOCKED = information(false);
const RECORD = { "bulrush.io/in-use-since": "2021-01-01T00:00:00Z" };
const RECORDED = information(true, RECORD);
const MIGRATED = information(true, { "migration.projectcalico.org/migrated-by": "1" }, 2022);
const ABSENT = new KubeError("KUBE_NOT_FOUND", "Get", "not found", { data: { status: 404 } });
const FORBIDDEN = new KubeError("KUBE_UNAUTHORIZED", "Get", "forbidden", { data: { status: 403 } });
const DOWN = new KubeError("KUBE_UNAVAILABLE", "Get", "service unavailable", { data: { status: 503 } });
const AGGREGATED = { [`/apis/${V3}`]: { resources: [{ name: "profiles" }] } };
const ONLY_V1 = { "/apis": { groups: [{ name: "crd.projectcalico.org" }] } };
const NO_V3_KINDS = { [`/apis/${V3}`]: ABSENT };
const policiesIn = (group: string): object => ({ [`/apis/${group}/networkpolicies`]: { items: [{}] } });

interface Case {
  readonly v1: object;
  readonly v3: object;
  readonly responses?: object;
  readonly previous?: CalicoGroupVersion;
  /** The group in use and the group whose policies are refused, or the error. */
  readonly want: readonly string[] | RegExp;
}

const CASES: Readonly<Record<string, Case>> = {
  "the old group's CRDs were added": { v1: ABSENT, v3: READY, want: [V3, V1] },
  "the new group's CRDs were added": { v1: READY, v3: ABSENT, want: [V1, V3] },
  "the only initialized group is locked": { v1: ABSENT, v3: LOCKED, want: [V3] },
  "a migration is copying": { v1: LOCKED, v3: LOCKED, want: [V1] },
  "a migration has finished": { v1: LOCKED, v3: MIGRATED, previous: V1, want: [V3, V1] },
  "it is locked beside an empty ready group": { v1: LOCKED, v3: READY, responses: policiesIn(V1), want: [V1] },
  "its policies were deleted after a migration": {
    v1: LOCKED,
    v3: MIGRATED,
    responses: policiesIn(V1),
    want: [V3, V1],
  },
  "the policies were moved by hand": {
    v1: LOCKED,
    v3: READY,
    responses: { ...policiesIn(V1), ...policiesIn(V3) },
    previous: V1,
    want: [V3, V1],
  },
  "a migration was aborted": { v1: READY, v3: LOCKED, want: [V1, V3] },
  "the old group was unlocked after a migration": { v1: RECORDED, v3: MIGRATED, want: [V3, V1] },
  "both are ready and one is recorded": { v1: READY, v3: RECORDED, want: [V3, V1] },
  "the record was copied": { v1: information(true, RECORD, 2022), v3: RECORDED, want: [V3, V1] },
  "both initialized without a record": { v1: information(true, {}, 2022), v3: READY, want: [V1, V3] },
  "both are ready while a process runs": { v1: READY, v3: READY, previous: V3, want: [V3, V1] },
  "Calico's API server runs": { v1: FORBIDDEN, v3: FORBIDDEN, responses: AGGREGATED, want: [V1] },
  "Calico's API server is down": { v1: READY, v3: DOWN, responses: { [`/apis/${V3}`]: DOWN }, want: [V1] },
  "the group in use does not answer": { v1: READY, v3: DOWN, previous: V3, want: [V3] },
  "discovery omits the group in use": { v1: ABSENT, v3: READY, responses: ONLY_V1, previous: V3, want: [V3, V1] },
  "a starting server omits it": { v1: ABSENT, v3: DOWN, responses: ONLY_V1, previous: V3, want: [V3] },
  "discovery omits its kinds": { v1: ABSENT, v3: READY, responses: NO_V3_KINDS, want: [V3, V1] },
  "the group in use was uninstalled": { v1: ABSENT, v3: ABSENT, responses: ONLY_V1, previous: V3, want: [V1] },
  "only an uninitialized group answers": { v1: ABSENT, v3: DOWN, want: /Cannot tell/ },
  "the user may read neither": { v1: FORBIDDEN, v3: FORBIDDEN, want: /forbidden.*CALICO_API_GROUP/ },
  "only policies show the group": { v1: ABSENT, v3: ABSENT, responses: policiesIn(V3), want: [V3] },
  "nothing shows the group": {
    v1: ABSENT,
    v3: ABSENT,
    responses: { ...policiesIn(V1), ...policiesIn(V3) },
    want: /crds\.apiGroup/,
  },
};

for (const [condition, { v1, v3, responses, previous, want }] of Object.entries(CASES))
  test(`${want instanceof RegExp ? "chooses no API group" : `uses ${want[0]}`} if ${condition}`, async () => {
    const byPath: Readonly<Record<string, object>> = {
      "/apis": { groups: [{ name: "crd.projectcalico.org" }, { name: "projectcalico.org" }] },
      [`/apis/${V3}`]: { resources: [] },
      [`/apis/${V1}/clusterinformations/default`]: v1,
      [`/apis/${V3}/clusterinformations/default`]: v3,
      ...responses,
    };
    const fetch = ({ path }: KubeRequest): Promise<unknown> => {
      const response = byPath[path] ?? ABSENT;
      return response instanceof Error ? Promise.reject(response) : Promise.resolve(response);
    };
    const detected = detectApiGroup({ fetch } as KubeTransport, { previous, signal: new AbortController().signal });
    if (want instanceof RegExp) return assert.rejects(detected, want);
    const choice = await detected;
    assert.deepEqual([choice.group, unusedGroup(choice)], [want[0], want[1]]);
  });
