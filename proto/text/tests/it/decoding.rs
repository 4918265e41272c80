//! Decoding of every supported encoding, and line and column numbers.

use proptest::prelude::*;
use proto_text::{decode, line_column, samples::encodings, strip_bom};

#[test]
fn utf_32_and_utf_16_without_a_mark_are_refused_by_name() {
    for text in ["A=1\r\n", "\nA=ü", "\u{feff}A=1"] {
        let utf32 = [u32::to_le_bytes, u32::to_be_bytes].map(|order| text.chars().map(u32::from).flat_map(order).collect());
        let utf16 = [u16::to_le_bytes, u16::to_be_bytes].map(|order| strip_bom(text).encode_utf16().flat_map(order).collect());
        let files: Vec<Vec<u8>> = [utf32, utf16].concat();
        for bytes in files {
            let reason = decode(&bytes).unwrap_err().reason;
            assert!(reason.ends_with("UTF-32, or UTF-16 without a byte-order mark: save it as UTF-8"), "{bytes:?}: {reason}");
        }
    }
}

#[test]
fn invalid_text_is_refused_with_its_position() {
    let cases: [(&[u8], usize, usize, &str); 6] = [
        (b"A=1\r\nNAME=caf\xe9\r\n", 2, 9, "Windows-1252"),
        (b"0\x82\x01\x0a", 1, 2, "openssl x509 -inform der"),
        (b"\x7fELF\x02\x01\x01\0\0", 1, 8, "zero byte"),
        (b"\xff\xfea\0\n\0b", 2, 1, "UTF-16"),
        (b"\xff\xfea\0\x00\xdcb\0", 1, 2, "UTF-16"),
        (b"\xff\xfe\0\0\0\0\0\x7f", 1, 1, "UTF-32"),
    ];
    for (bytes, line, column, named) in cases {
        let error = decode(bytes).unwrap_err();
        assert_eq!((error.line, error.column), (line, column), "{bytes:?}: {error}");
        assert!(error.reason.contains(named), "{bytes:?}: {error}");
    }
}

#[test]
fn positions_match_an_editor_for_all_line_endings() {
    for text in ["a\nbc\nd", "a\r\nbc\r\nd", "a\rbc\rd"] {
        assert_eq!(line_column(text, text.find('c').unwrap()), (2, 2), "{text:?}");
        assert_eq!(line_column(text, text.len() - 1), (3, 1), "{text:?}");
    }
    assert_eq!(line_column("", 0), (1, 1));
}

proptest! {
    #[test]
    fn a_text_is_the_same_however_it_was_saved(text in "[^\0\u{feff}]{0,40}") {
        for bytes in encodings(&text) {
            prop_assert_eq!(&*decode(&bytes).unwrap(), &text, "{:?}", bytes);
        }
    }

    #[test]
    fn no_bytes_make_the_reader_panic(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
        let _ = decode(&bytes);
    }
}
