//! The spellings of a network.

use node_domain::networks::parse;
use proptest::prelude::*;

#[test]
fn a_network_that_0_5_0_accepted_keeps_its_meaning() {
    for (text, meaning) in [
        ("10.0.0.0/8", "10.0.0.0/8"),
        ("010.000.00.0/8", "10.0.0.0/8"),
        ("192.168.001.0/24", "192.168.1.0/24"),
        ("::ffff:010.0.0.0/104", "::ffff:10.0.0.0/104"),
        ("1:2:3:4::5:6:7:010/128", "1:2:3:4:5:6:7:10/128"),
        ("::1:2:3:4:5:6:7:8/128", "1:2:3:4:5:6:7:8/128"),
    ] {
        assert_eq!(parse(text), Some(meaning.parse().unwrap()), "{text}");
    }
}

#[test]
fn a_malformed_network_is_refused() {
    for text in
        ["", "10.0.0.1", "0010.0.0.0/8", "+1.0.0.0/8", "256.0.0.0/8", "01.0.0/8", "::10.0.0.0.0/8", "1::2::3/64", "1:::2/64"]
    {
        assert_eq!(parse(text), None, "{text}");
    }
}

#[test]
fn the_longest_spelling_is_accepted() {
    assert_eq!(parse("0001:0002:0003:0004:0005:0006:010.000.000.001/128"), Some("1:2:3:4:5:6:a00:1/128".parse().unwrap()));
}

proptest! {
    #[test]
    fn leading_zeros_are_decimal(octets: [u8; 4], widths in [1..4_usize, 1..4, 1..4, 1..4], prefix in 0..=32_u8) {
        let padded: Vec<String> = octets.iter().zip(widths).map(|(octet, width)| format!("{octet:0width$}")).collect();
        let network = parse(&format!("{}/{prefix}", padded.join("."))).unwrap();
        prop_assert_eq!((network.addr(), network.prefix_len()), (octets.into(), prefix));
    }

    #[test]
    fn a_gap_beside_eight_groups_is_empty(groups: [u16; 8], gap in 0..8_usize, prefix in 0..=128_u8) {
        let written = groups.map(|group| format!("{group:x}"));
        let network = parse(&format!("{}::{}/{prefix}", written[..gap].join(":"), written[gap..].join(":"))).unwrap();
        prop_assert_eq!((network.addr(), network.prefix_len()), (groups.into(), prefix));
    }
}
