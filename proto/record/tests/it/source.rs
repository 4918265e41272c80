use proto_record::source::Source;

#[test]
fn the_first_product_of_a_user_agent_reads_back_from_the_source() {
    for (user_agent, program) in [
        ("curl/8.5.0", "curl/8.5.0"),
        ("holdfast holdfast-rust/0.1.0 tonic/0.14", "holdfast"),
        ("  billing/2(linux)", "billing/2"),
        ("=SUM(A1)", ""),
        ("", ""),
        ("break-glass:7", "break-glass"),
        ("curl break-glass:7", "curl"),
        ("x program=y", "x"),
        ("3/192.0.2.1", "3/192.0.2.1"),
        (&"a".repeat(500), &"a".repeat(40)),
    ] {
        let stored = Source::for_client(2, "10.1.2.3".parse().ok(), user_agent);
        let expected = Source { program, ..Source::new(2, "10.1.2.3") };
        assert_eq!(Source::parse(&stored), expected);
        let granted = Source { grant: Some(41), ..expected };
        assert_eq!(Source::parse(&granted.to_string()), granted);
    }
}

#[test]
fn released_sources_are_read_and_written_unchanged() {
    for (stored, node, address, program, grant) in [
        ("2/10.0.0.1", Some(2), "10.0.0.1", "", None),
        ("2/fd00::1 program=curl/8.5.0", Some(2), "fd00::1", "curl/8.5.0", None),
        ("2/10.0.0.1 break-glass:41", Some(2), "10.0.0.1", "", Some(41)),
        ("3/unknown program=holdfast break-glass:7", Some(3), "", "holdfast", Some(7)),
        ("1/rotation", Some(1), "", "", None),
        ("2x/two words", None, "", "", None),
        ("", None, "", "", None),
    ] {
        let source = Source::parse(stored);
        assert_eq!((source.node, source.address(), source.program, source.grant), (node, address.parse().ok(), program, grant));
        assert_eq!(source.to_string(), stored);
    }
}
