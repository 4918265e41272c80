//! Code page 437, the encoding that the zip format assumes for names without its UTF-8 flag.

/// The characters of the bytes 128 to 255.
const UPPER_HALF: &str = "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐\
                          └┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}";

pub(super) fn decode(bytes: &[u8]) -> String {
    let upper = |byte: u8| UPPER_HALF.chars().nth(usize::from(byte.checked_sub(128)?));
    bytes.iter().map(|byte| upper(*byte).unwrap_or(char::from(*byte))).collect()
}
