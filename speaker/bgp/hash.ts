const encoder = new TextEncoder();

/** 32-bit FNV-1a over the UTF-8 bytes. Speakers of different versions must compute the same value. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (const byte of encoder.encode(text)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  return hash;
}
