//! Hexadecimal encoding and decoding.

use proto_record::hex::{HexError, decode, encode};

#[test]
fn hex_reads_back_as_it_was_written_and_names_a_bad_digit() {
    let bytes: Vec<u8> = (0..=255).collect();
    assert_eq!(decode(&encode(&bytes)).unwrap(), bytes);
    assert_eq!(decode("AbC0").unwrap(), [0xab, 0xc0]);
    assert_eq!(decode("00g0"), Err(HexError::Digit(2)));
    assert_eq!(decode("000"), Err(HexError::Odd));
}
