import assert from "node:assert/strict";
import { test } from "node:test";
import { unhex } from "../testing/hex.ts";
import { isAnnouncement } from "./announcement.ts";

const HEADER = "ffffffffffff 660102030405";
/** Returns a hex-encoded ARP frame for IPv4 over Ethernet. */
const arp = (operation: string, sender: string, target: string): string =>
  `${HEADER} 0806 0001 0800 06 04 ${operation} 660102030405 ${sender} 000000000000 ${target}`;

const FRAMES: readonly (readonly [name: string, hex: string, expected: boolean])[] = [
  ["a gratuitous request", arp("0001", "0a410002", "0a410002"), true],
  ["a gratuitous reply", arp("0002", "0a410002", "0a410002"), true],
  ["a request for another address", arp("0001", "0a410002", "a9fe0101"), false],
  ["an ARP probe", arp("0001", "00000000", "0a410002"), false],
  ["a request with all-zero addresses", arp("0001", "00000000", "00000000"), false],
  ["a RARP request", `${HEADER} 8035 0001 0800 06 04 0003`, true],
  ["a truncated ARP packet", `${HEADER} 0806 0001 0800 06 04 0001 660102030405 0a410002`, false],
  ["IPv4", `${HEADER} 0800 4500`, false],
  ["a truncated Ethernet header", "ffffff", false],
  ["an empty frame", "", false],
];

for (const [name, hex, expected] of FRAMES)
  test(`isAnnouncement() returns ${expected} for ${name}`, () => assert.equal(isAnnouncement(unhex(hex)), expected));
