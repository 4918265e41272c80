//! Runs a few simulation seeds as part of the test suite. `holdfast-simulate` runs more, and prints how to reproduce a failure.

#![allow(clippy::unwrap_used)]

use std::process::Command;

fn simulate(arguments: &[&str]) -> (bool, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_holdfast-simulate")).args(arguments).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn password_rotation_and_leases_survive_faults() {
    let (passed, stdout) = simulate(&["--outside", "--seeds", "1", "--steps", "150"]);
    assert!(passed && stdout.contains("rotations-asked-for"), "{stdout}");
}

#[test]
fn the_regression_seeds_pass() {
    let (passed, stdout) = simulate(&["--kept", concat!(env!("CARGO_MANIFEST_DIR"), "/seeds.txt")]);
    assert!(passed, "{stdout}");
}

#[test]
fn a_failing_scenario_reports_the_line_number() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("wrong.txt");
    std::fs::write(&file, "cluster 1\nput ana app/key expecting none → v1\nget ana app/key → v2\n").unwrap();
    let (passed, stdout) = simulate(&["--scenarios", file.to_str().unwrap(), "--seeds", "1"]);
    assert!(!passed && stdout.contains("line 3: "), "{stdout}");
    std::fs::write(&file, "cluster 1\njump\n").unwrap();
    let (passed, stdout) = simulate(&["--scenarios", file.to_str().unwrap(), "--seeds", "1"]);
    assert!(!passed && stdout.contains("line 2: "), "{stdout}");
}

#[test]
fn invalid_options_and_unknown_nodes_are_rejected() {
    let empty = tempfile::NamedTempFile::new().unwrap();
    let empty = empty.path().to_str().unwrap();
    for arguments in
        [&["--seeds", "0"][..], &["--steps", "0"], &["--nodes", "50"], &["--only", "own-clock"], &["--twice"], &["--kept", empty]]
    {
        assert!(!simulate(arguments).0, "{arguments:?}");
    }
    assert!(simulate(&["--help"]).0);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("nobody.txt");
    std::fs::write(&file, "cluster 1\nkill 4\n").unwrap();
    let (passed, stdout) = simulate(&["--scenarios", file.to_str().unwrap(), "--seeds", "1"]);
    assert!(!passed && stdout.contains("line 2: there is no node 4"), "{stdout}");
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let (passed, stdout) = simulate(&["--seed", "7", "--steps", "300", "--twice"]);
    assert!(passed && stdout.contains("the two runs are the same"), "{stdout}");
}

#[test]
fn different_seeds_give_different_traces() {
    let trace = |seed| simulate(&["--seed", seed, "--steps", "50"]).1;
    assert_ne!(trace("8").split("trace ").nth(1), trace("9").split("trace ").nth(1));
}

#[test]
fn a_planted_bug_is_found() {
    let (passed, stdout) = simulate(&["--bugs", "--only", "own-clock", "--seeds", "3", "--steps", "200"]);
    assert!(passed && stdout.contains("1 of 1 bugs were found"), "{stdout}");
}

/// The search also runs the seed without the bug, where it must pass.
#[test]
fn a_late_attempt_is_applied_only_if_its_refusal_is_forgotten() {
    let (passed, stdout) = simulate(&["--bugs", "--only", "refusal-forgotten", "--seeds", "3", "--steps", "200"]);
    assert!(passed && stdout.contains("1 of 1 bugs were found"), "{stdout}");
}

#[test]
fn probes_find_the_bugs_that_another_defense_masks() {
    for bug in ["environment-not-bound", "half-snapshot-visible"] {
        let (passed, stdout) = simulate(&["--bugs", "--only", bug, "--seeds", "1"]);
        assert!(passed && stdout.contains("1 of 1 bugs were found"), "{stdout}");
    }
}

#[test]
fn shrinking_reduces_the_steps_of_a_failing_seed() {
    let mut simulate = Command::new(env!("CARGO_BIN_EXE_holdfast-simulate"));
    let command = simulate.args(["--seed", "1", "--steps", "200", "--shrink"]).env("HOLDFAST_FAULT", "bug:own-clock");
    let output = command.output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let arguments = stdout
        .split("reproduce: holdfast-simulate --seed 1 --steps ")
        .nth(1)
        .expect("the output has the command for the shrunk run");
    let steps: u64 = arguments.split_whitespace().next().unwrap().parse().unwrap();
    assert!(!output.status.success() && steps < 200, "{stdout}");
}

mod slow {
    use super::*;

    #[test]
    fn a_few_random_runs_violate_no_invariant() {
        let (passed, stdout) = simulate(&["--seeds", "6", "--steps", "400"]);
        assert!(passed, "{stdout}");
    }

    #[test]
    fn every_scenario_passes() {
        let (passed, stdout) = simulate(&["--scenarios", concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios")]);
        assert!(passed && stdout.contains("seeds: passed"), "{stdout}");
    }
}
