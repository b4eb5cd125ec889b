/** From the bytes of a file to its text, whatever program saved it. */

export interface DecodedText {
  readonly text: string;
  /** Bytes that are no Unicode say nothing of their code page: this one was taken. */
  readonly guessedEncoding?: "windows-1252";
}

const BYTE_ORDER_MARK = /^\uFEFF+/gm;
/** What DOS programs write at the end of a file. */
const END_OF_FILE = "\u001A";

/** UTF-8, UTF-16 in both byte orders with or without its mark, else Windows-1252, which has all of Latin-1's letters. */
export function decodeText(content: Uint8Array | string): DecodedText {
  if (typeof content === "string") return { text: stripMarkers(content) };
  const utf16 = detectUtf16(content);
  if (utf16 !== undefined) return { text: stripMarkers(new TextDecoder(utf16).decode(content)) };
  try {
    return { text: stripMarkers(new TextDecoder("utf-8", { fatal: true }).decode(content)) };
  } catch {
    return { text: stripMarkers(new TextDecoder("windows-1252").decode(content)), guessedEncoding: "windows-1252" };
  }
}

/** Configuration begins with an ASCII character, so a zero byte beside the first one tells the order. */
function detectUtf16([first, second]: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? "utf-16be" : undefined;
}

/** Marks stand also in the middle, where files were joined. */
function stripMarkers(text: string): string {
  return text.replace(BYTE_ORDER_MARK, "").replaceAll(END_OF_FILE, "");
}
