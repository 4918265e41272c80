//! Parsing of the simulator's inputs: scenarios and `--without`. The simulations themselves run in `tests/simulation`.

use chaos_history::{Call, Expect};
use cluster_tests::simulation::{ExcludedSteps, ExpectedOutcome, Line, Scenario};

#[test]
fn excluded_steps_are_displayed_with_the_names_that_select_them() {
    let excluded = ExcludedSteps::default().with("bit-rot").and_then(|excluded| excluded.with("kill")).unwrap();
    // The text lists exactly the kinds that a run skips.
    assert_eq!(excluded.to_string(), "kill,bit-rot");
    assert_eq!(excluded.with("ask"), None);
}

#[test]
fn a_scenario_parses_into_commands_and_expected_outcomes() {
    let text = "# a comment\ncluster 3\n\nput ana db/password expecting none → v1 # another\ncut 1 | 2 3\nget-at 2 ben db/password → unknown\n";
    let scenario = Scenario::parse(text).unwrap();
    assert_eq!(scenario.nodes, 3);
    let put = Call::Put { value: String::new(), expect: Expect::Absent };
    let request = |client: &str, call, node, expected| Line::Request {
        client: client.into(),
        call,
        key: "db/password".into(),
        node,
        expected,
    };
    assert_eq!(
        scenario.lines,
        [
            (4, request("ana", put, None, ExpectedOutcome::Version(1))),
            (5, Line::Cut(vec![1], vec![2, 3])),
            (6, request("ben", Call::Get, Some(2), ExpectedOutcome::Unknown)),
        ]
    );
}

#[test]
fn a_parse_error_gives_the_line_number_and_the_reason() {
    for (text, line, reason) in [
        ("cluster many", 1, "cluster N"),
        ("cluster 3\nput ana", 2, "put WHO PATH"),
        ("cluster 3\nput ana a/b", 2, "after an arrow"),
        ("cluster 3\n\nget ana a/b expecting none → v1", 3, "does not take `expecting`"),
        ("cluster 3\ncut 1 2", 2, "between two groups"),
        ("cluster 3\nheal → v1", 2, "does not take an expected outcome"),
        ("cluster 3\nkill", 2, "at least one node"),
        ("cluster 3\nput ana a/b → 1", 2, "not a version"),
        ("cluster 3\nbuild 1 0", 2, "not a feature level"),
        ("cluster 3\njump", 2, "unknown command"),
    ] {
        let error = Scenario::parse(text).unwrap_err();
        assert!(error.starts_with(&format!("line {line}: ")) && error.contains(reason), "{text:?}: {error}");
    }
    assert!(Scenario::parse("# nothing").unwrap_err().contains("empty"));
}
