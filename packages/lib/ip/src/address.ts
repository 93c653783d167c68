/** IP version. */
export type Family = 4 | 6;

/**
 * An immutable IP address. `words` holds unsigned 32-bit integers, most significant first: one for IPv4 and four for
 * IPv6. Compare addresses with {@link compareAddresses}, not with `===`.
 */
export interface Address {
  readonly family: Family;
  readonly words: readonly number[];
}

/**
 * Parses a dotted-decimal IPv4 address to an unsigned integer. Returns undefined if it is invalid or has leading zeros.
 */
export function parseIPv4(text: string): number | undefined {
  let value = 0;
  let octet = -1;
  let dots = 0;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === 46) {
      if (octet < 0 || ++dots > 3) return undefined;
      value = value * 256 + octet;
      octet = -1;
    } else if (code >= 48 && code <= 57) {
      // Reject leading zeros, because some parsers interpret them as octal.
      if (octet === 0) return undefined;
      octet = octet < 0 ? code - 48 : octet * 10 + code - 48;
      if (octet > 255) return undefined;
    } else return undefined;
  }
  if (dots !== 3 || octet < 0) return undefined;
  return value * 256 + octet;
}

/** A reusable buffer for the 16-bit groups of the IPv6 address being parsed. */
const groups = new Uint16Array(8);

function hexDigit(code: number): number {
  if (code >= 48 && code <= 57) return code - 48;
  if (code >= 97 && code <= 102) return code - 87;
  return code >= 65 && code <= 70 ? code - 55 : -1;
}

/** Parses an IPv6 address to four 32-bit words in a single pass. Returns undefined if it is invalid. */
function parseIPv6(text: string): number[] | undefined {
  const end = text.length;
  let count = 0;
  let gap = -1;
  let i = 0;
  if (text.startsWith("::")) {
    gap = 0;
    i = 2;
  }
  while (i < end) {
    const start = i;
    let value = 0;
    for (let digit = 0; i < end && (digit = hexDigit(text.charCodeAt(i))) >= 0; i++) value = value * 16 + digit;
    const digits = i - start;
    if (i < end && text.charCodeAt(i) === 46) {
      // The last two groups of an IPv6 address may be written as an IPv4 address.
      const v4 = count <= 6 ? parseIPv4(text.slice(start)) : undefined;
      if (v4 === undefined) return undefined;
      groups[count++] = v4 >>> 16;
      groups[count++] = v4 & 0xffff;
      break;
    }
    if (digits === 0 || digits > 4 || count === 8) return undefined;
    groups[count++] = value;
    if (i === end) break;
    if (text.charCodeAt(i) !== 58 || i + 1 === end) return undefined;
    i++;
    if (text.charCodeAt(i) !== 58) continue;
    if (gap >= 0) return undefined;
    gap = count;
    i++;
  }
  // "::" must replace at least one group.
  if (gap < 0 ? count !== 8 : count > 7) return undefined;
  const shift = 8 - count;
  const groupAt = (n: number): number => {
    if (gap < 0 || n < gap) return groups[n] ?? 0;
    return n < gap + shift ? 0 : (groups[n - shift] ?? 0);
  };
  const words: number[] = [];
  for (let n = 0; n < 8; n += 2) words.push(((groupAt(n) << 16) | groupAt(n + 1)) >>> 0);
  return words;
}

/** Parses an IPv4 or IPv6 (RFC 4291) address, or returns undefined. An IPv4-mapped address becomes IPv4, as in Go. */
export function parseAddress(text: string): Address | undefined {
  if (!text.includes(":")) {
    const word = parseIPv4(text);
    return word === undefined ? undefined : { family: 4, words: [word] };
  }
  const words = parseIPv6(text);
  if (words === undefined) return undefined;
  if (words[0] === 0 && words[1] === 0 && words[2] === 0xffff) return { family: 4, words: [words[3] ?? 0] };
  return { family: 6, words };
}

/** Formats an address canonically: dotted decimal for IPv4, RFC 5952 for IPv6. */
export function formatAddress(address: Address): string {
  if (address.family === 4) {
    const word = address.words[0] ?? 0;
    return `${word >>> 24}.${(word >>> 16) & 255}.${(word >>> 8) & 255}.${word & 255}`;
  }
  const { words } = address;
  const group = (n: number): number => ((words[n >> 1] ?? 0) >>> (n % 2 === 0 ? 16 : 0)) & 0xffff;
  let bestStart = -1;
  let bestLength = 1;
  for (let i = 0; i < 8; ) {
    let end = i;
    while (end < 8 && group(end) === 0) end++;
    if (end - i > bestLength) {
      bestStart = i;
      bestLength = end - i;
    }
    i = end + 1;
  }
  let text = "";
  for (let i = 0; i < 8; i++) {
    if (i === bestStart) {
      text += "::";
      i += bestLength - 1;
    } else text += text === "" || text.endsWith(":") ? group(i).toString(16) : `:${group(i).toString(16)}`;
  }
  return text;
}

/** Compares addresses numerically, with IPv4 before IPv6. */
export function compareAddresses(a: Address, b: Address): number {
  if (a.family !== b.family) return a.family - b.family;
  for (let i = 0; i < a.words.length; i++) {
    const difference = (a.words[i] ?? 0) - (b.words[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

/** Encodes an address as 4 or 16 bytes in network byte order. */
export function addressBytes(address: Address): Uint8Array {
  const { words } = address;
  const bytes = new Uint8Array(words.length * 4);
  for (let i = 0, offset = 0; i < words.length; i++, offset += 4) {
    const word = words[i] ?? 0;
    bytes[offset] = word >>> 24;
    bytes[offset + 1] = word >>> 16;
    bytes[offset + 2] = word >>> 8;
    bytes[offset + 3] = word;
  }
  return bytes;
}

/** Decodes 4 bytes as an IPv4 address or 16 bytes as an IPv6 address. An IPv4-mapped address remains IPv6. */
export function addressFromBytes(bytes: Uint8Array): Address {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const words: number[] = [];
  for (let i = 0; i + 4 <= bytes.byteLength; i += 4) words.push(view.getUint32(i));
  return { family: words.length === 1 ? 4 : 6, words };
}

/** Returns the IP family of a canonical address or CIDR, without validating it. */
export function familyOf(text: string): Family {
  return text.includes(":") ? 6 : 4;
}

/** Returns the canonical text of an address, or undefined if the text is invalid. */
export function canonicalAddress(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}

/** Returns the distinct valid addresses in canonical form. */
export function canonicalAddresses(texts: readonly (string | undefined)[]): string[] {
  return [...new Set(texts.flatMap((text) => canonicalAddress(text ?? "") ?? []))];
}
