//! The checksums that providers put at the end of their tokens.

use crc32fast::hash as crc32;

/// How a token's last characters follow from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksum {
    /// GitHub and npm: the CRC-32 of the part after the prefix, as 6 digits of base 62.
    Base62,
    /// GitLab's routable tokens: the CRC-32 of all before it, as 7 digits of base 36.
    Base36,
    /// Grafana: the little-endian CRC-32 of all before the last underscore, in hex.
    LittleEndianHex,
    /// Holdfast: the CRC-32 of all before it, in hex.
    Hex,
    /// age: BIP 173, in upper case.
    Bech32,
}

impl Checksum {
    pub(crate) fn is_valid(self, token: &[u8]) -> bool {
        let length = match self {
            Checksum::Base62 | Checksum::Bech32 => 6,
            Checksum::Base36 => 7,
            Checksum::LittleEndianHex | Checksum::Hex => 8,
        };
        let (body, given) = token.split_at(token.len().saturating_sub(length));
        self.of(body) == given
    }

    /// The checksum that follows `body`.
    pub(crate) fn of(self, body: &[u8]) -> Vec<u8> {
        match self {
            Checksum::Base62 => {
                let random = body.splitn(2, |byte| *byte == b'_').last().unwrap_or_default();
                digits(crc32(random), b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", 6)
            }
            Checksum::Base36 => digits(crc32(body), b"0123456789abcdefghijklmnopqrstuvwxyz", 7),
            Checksum::LittleEndianHex => {
                format!("{:08x}", crc32(body.strip_suffix(b"_").unwrap_or(body)).swap_bytes()).into_bytes()
            }
            Checksum::Hex => format!("{:08x}", crc32(body)).into_bytes(),
            Checksum::Bech32 => digits(bech32(body), BECH32_ALPHABET, 6),
        }
    }
}

pub(crate) const BECH32_ALPHABET: &[u8] = b"QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L";

fn digits(mut number: u32, alphabet: &[u8], count: usize) -> Vec<u8> {
    let mut digits = vec![0; count];
    for digit in digits.iter_mut().rev() {
        *digit = alphabet[number as usize % alphabet.len()];
        number /= alphabet.len() as u32;
    }
    digits
}

fn bech32(body: &[u8]) -> u32 {
    const GENERATOR: [u32; 5] = [0x3b6a_57b2, 0x2650_8e6d, 0x1ea1_19fa, 0x3d42_33dd, 0x2a14_62b3];
    let separator = body.iter().rposition(|byte| *byte == b'1').unwrap_or(0);
    let prefix = body[..separator].iter().map(u8::to_ascii_lowercase);
    let data = body.iter().skip(separator + 1).map(|byte| BECH32_ALPHABET.iter().position(|one| one == byte).unwrap_or(0) as u8);
    let values = prefix.clone().map(|byte| byte >> 5).chain([0]).chain(prefix.map(|byte| byte & 31)).chain(data).chain([0; 6]);
    let remainder = values.fold(1_u32, |state, value| {
        let shifted = (state & 0x01ff_ffff) << 5 ^ u32::from(value);
        (0..5).filter(|bit| state >> (25 + bit) & 1 == 1).fold(shifted, |state, bit| state ^ GENERATOR[bit])
    });
    remainder ^ 1
}
