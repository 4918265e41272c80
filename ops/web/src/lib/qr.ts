// Loaded on demand, because few visits set up a second factor.
import { encode } from "uqr";

/** The width of a QR code in modules, and the SVG path of its dark ones. */
export function qrCode(text: string): { size: number; path: string } {
  const { size, data } = encode(text, { ecc: "M", border: 4 });
  return { size, path: data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : ""))).join("") };
}
