/** The register that holds a rule's verdict (NFT_REG_VERDICT). */
export const REG_VERDICT = 0;
/** The first 16-byte data register (NFT_REG_1). */
export const REG_1 = 1;

/**
 * Returns the register number for a 4-byte word index (0 to 15). Like kernel dumps, it uses the 16-byte register number
 * for aligned words:
 *
 *     word      0  1  2  3 | 4  5  6  7 | 8 ...
 *     16 bytes  1          | 2          | 3
 *     4 bytes   8  9 10 11 | 12 13 14 15|
 */
export function registerAt(word: number): number {
  return word % 4 === 0 ? word / 4 + 1 : word + 8;
}
