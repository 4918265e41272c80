use proto_record::source::{add_program, program_of, split};

#[test]
fn the_first_product_of_a_user_agent_reads_back_from_the_source() {
    for (user_agent, program) in [
        ("curl/8.5.0", "curl/8.5.0"),
        ("holdfast holdfast-rust/0.1.0 tonic/0.14", "holdfast"),
        ("  billing/2(linux)", "billing/2"),
        ("=SUM(A1)", ""),
        ("", ""),
        (&"a".repeat(500), &"a".repeat(40)),
    ] {
        let mut source = "2/10.1.2.3".to_owned();
        add_program(&mut source, program_of(user_agent));
        assert_eq!(split(&source), ("2/10.1.2.3".to_owned(), program));
        assert_eq!(split(&format!("{source} tag")), ("2/10.1.2.3 tag".to_owned(), program));
    }
}
