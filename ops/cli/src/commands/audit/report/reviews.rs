//! The check `access-review`: a team that worked on an access review in the period also finished one.

use serde_json::Value;

use super::{cluster_state::check_json, counts::Counts, identities::build_check};

pub(super) const CHECK: &str = "access-review";

/// The result of the check. It follows from the counts alone, so a verifier recomputes it from an export.
pub(super) fn check(counts: &Counts) -> Value {
    let is_finished = counts.done("access-review.finish") > 0;
    let is_used = is_finished || counts.done("access-review.start") > 0 || counts.done("access-review.decide") > 0;
    let failure =
        (is_used && !is_finished).then(|| "An access review was under way, but none was finished in this period.".to_owned());
    let mut check = build_check(CHECK, usize::from(is_used), failure.into_iter().collect(), &[]);
    if !is_used {
        "Nobody worked on an access review in this period.".clone_into(&mut check.caveat);
    }
    check_json(&check)
}
