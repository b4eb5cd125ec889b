/** Decodes the bytes of a file into text, detecting the encoding. */

interface DecodedText {
  readonly text: string;
  /** Set if the bytes were not Unicode. Their code page cannot be detected, so this one was assumed. */
  readonly guessedEncoding?: "windows-1252";
}

const BYTE_ORDER_MARK = /^\uFEFF+/gm;
/** The end-of-file marker that DOS programs write. */
const END_OF_FILE = "\u001A";

/**
 * Supports UTF-8, and UTF-16 in either byte order with or without a byte order mark. Falls back to Windows-1252, which
 * includes all Latin-1 letters.
 */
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

/**
 * Configuration starts with an ASCII character, so without a byte order mark the position of its zero byte gives the
 * byte order.
 */
function detectUtf16([first, second]: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? "utf-16be" : undefined;
}

/** Byte order marks also occur in the middle of the text if files were concatenated. */
function stripMarkers(text: string): string {
  return text.replace(BYTE_ORDER_MARK, "").replaceAll(END_OF_FILE, "");
}
