import assert from "node:assert/strict";
import { test } from "node:test";
import { Reservations } from "./reservations.ts";

type Arrivals = Parameters<Reservations["outstanding"]>[1];

const arrival = (type: string, connectedAtMs: number): Arrivals extends Iterable<infer Item> ? Item : never => ({
  clientId: `${type}-${connectedAtMs}`,
  connectedAtMs,
  type,
});
const felix = (...times: readonly number[]): ReturnType<typeof arrival>[] =>
  times.map((atMs) => arrival("felix", atMs));
const typesOf = (reservations: Reservations, nowMs: number, arrivals: Arrivals): (string | undefined)[] =>
  reservations.outstanding(nowMs, arrivals).map(({ type }) => type);
const count = (...args: Parameters<typeof typesOf>): number => typesOf(...args).length;

test("a reservation counts until a client connects or three seconds pass", () => {
  const reservations = new Reservations();
  assert.equal(count(reservations, 0, felix(0, 1)), 0);
  reservations.add(1000);
  reservations.add(2000);
  assert.equal(count(reservations, 2000, felix(10, 999)), 2);
  assert.equal(count(reservations, 2500, felix(10, 999, 1000)), 1);
  assert.equal(count(reservations, 2600, felix(10, 999, 1000, 1500)), 1, "the client connected before the reservation");
  assert.equal(count(reservations, 2700, felix(1000, 1500, 2000, 2200)), 0);
  reservations.add(3000);
  assert.equal(count(reservations, 5999, felix(1000, 1500, 2000, 2200)), 1);
  assert.equal(count(reservations, 6000, felix(1000, 1500, 2000, 2200)), 0);
});

test("reservations are counted by syncer type if they specify one", () => {
  const reservations = new Reservations();
  reservations.add(1000, "felix");
  reservations.add(1000, "bgp");
  reservations.add(1000, "bgp");
  reservations.add(1000);
  const arrivals = [...felix(999, 1500), arrival("bgp", 1200)];
  assert.deepEqual(typesOf(reservations, 1600, arrivals), ["bgp", undefined]);
  assert.equal(count(reservations, 1600, arrivals), 2);
  assert.equal(
    count(reservations, 1700, [...arrivals, arrival("an untyped reservation matches any type", 1700)]),
    1,
    "one for any type",
  );
  assert.deepEqual(typesOf(reservations, 4000, arrivals), []);
});

test("each stream consumes exactly one reservation when reservations overlap", () => {
  const reservations = new Reservations();
  // Reserve a slot every 500 ms. Each stream connects two seconds after its reservation.
  for (let atMs = 0; atMs <= 10_000; atMs += 500) {
    reservations.add(atMs, "felix");
    const arrivals = felix(...Array.from({ length: Math.max(0, atMs / 500 - 3) }, (_, i) => 2000 + 500 * i));
    const pending = Math.min(4, atMs / 500 + 1);
    assert.equal(count(reservations, atMs, arrivals), pending, `after ${atMs} ms`);
    assert.deepEqual(typesOf(reservations, atMs, arrivals), Array(pending).fill("felix"));
  }
});

test("a stream with a slow handshake consumes its expired reservation, not a newer one", () => {
  const reservations = new Reservations();
  reservations.add(0, "felix");
  reservations.add(2500, "felix");
  // The client connected in time, but the connection slot reserved for it expired during the handshake.
  assert.equal(count(reservations, 3100, []), 1);
  assert.equal(count(reservations, 3200, felix(2600)), 1);
});

test("reservations made before the clock was set back are discarded", () => {
  const reservations = new Reservations();
  reservations.add(3_600_000, "felix");
  reservations.add(3_600_000, "bgp");
  assert.equal(count(reservations, 3_600_000, []), 2);
  assert.equal(count(reservations, 1000, []), 0);
  reservations.add(2000, "felix");
  assert.deepEqual(typesOf(reservations, 2500, []), ["felix"]);
  assert.equal(count(reservations, 2600, felix(2200)), 0);
  assert.equal(count(reservations, 3_600_000, []), 0, "discarded reservations do not reappear");
});
