/** Builders of the packets that an attacker forges. */
import { must } from "@bulrush/base";
import { addressBytes, parseAddress } from "@bulrush/ip";
import { internetChecksum } from "../../harness/lab/icmp-packet.ts";

export const IPPROTO_UDP = 17;

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(":", ""), "hex");
const uint16 = (value: number): Buffer => Buffer.from([value >> 8, value]);
const ethertypeOf = (packet: Buffer): Buffer => hex(packet.readUInt8(0) >> 4 === 4 ? "0800" : "86dd");

/** Builds a UDP datagram (RFC 768) in an IPv4 (RFC 791) or IPv6 (RFC 8200) packet. */
export function udpPacket(from: string, to: string, port: number, payload: Buffer): Buffer {
  const addresses = Buffer.concat([from, to].map((text) => addressBytes(must(parseAddress(text), text))));
  const length = uint16(8 + payload.length);
  const datagram = Buffer.concat([uint16(40_000), uint16(port), length, uint16(0), payload]);
  const checksum = internetChecksum(Buffer.concat([addresses, uint16(IPPROTO_UDP), length, datagram]));
  datagram.writeUInt16BE(checksum === 0 ? 0xffff : checksum, 6);
  if (to.includes(":")) return Buffer.concat([hex("60000000"), length, hex("1140"), addresses, datagram]);
  const header = Buffer.concat([hex("4500"), uint16(20 + datagram.length), hex("0000000040110000"), addresses]);
  header.writeUInt16BE(internetChecksum(header), 10);
  return Buffer.concat([header, datagram]);
}

/** Puts an IP packet in an Ethernet frame. `tags` has the frame's IEEE 802.1Q tags in hexadecimal. */
export function frame(fromMac: string, toMac: string, packet: Buffer, tags = ""): Buffer {
  return Buffer.concat([hex(toMac + fromMac + tags), ethertypeOf(packet), packet]);
}

/** A tunnel device as `ip -json -details` prints it. */
export interface TunnelDevice {
  readonly address: string;
  readonly linkinfo?: { readonly info_kind?: string; readonly info_data?: { readonly id?: number } };
}

interface Encapsulation {
  /** The protocol number of the outer packet. */
  readonly protocol: number;
  /** Returns the payload of the outer packet, from which `device` extracts the IP packet. */
  wrap(packet: Buffer, device: TunnelDevice): Buffer;
}

/** VXLAN (RFC 7348) and Geneve (RFC 8926) differ only in their first four bytes. */
const overUdp = (header: string): Encapsulation => ({
  protocol: IPPROTO_UDP,
  wrap: (packet, { address, linkinfo }) =>
    Buffer.concat([
      hex(`${header}${(linkinfo?.info_data?.id ?? 0).toString(16).padStart(6, "0")}00`),
      frame("02:00:00:00:00:01", address, packet),
    ]),
});

/** The encapsulations, by the kernel's name for the kind of device. */
export const ENCAPSULATIONS: Readonly<Record<string, Encapsulation>> = {
  vxlan: overUdp("08000000"),
  geneve: overUdp("00006558"),
  // RFC 2003
  ipip: { protocol: 4, wrap: (packet) => packet },
  // RFC 2784
  gre: { protocol: 47, wrap: (packet) => Buffer.concat([hex("0000"), ethertypeOf(packet), packet]) },
};
