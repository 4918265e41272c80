//! The spellings of a network.

use node_domain::networks::parse;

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
