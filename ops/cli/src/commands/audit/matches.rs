//! Streams the matches of `audit query`, in bounded memory. A subject that matches nothing as written is tried in other readings.

use std::collections::VecDeque;

use proto_client::v1;
use proto_record::leaf::Outcome;

use super::search;
use crate::{advice::environments, exit::Failure, numbers::split_version, settings::Session};

/// The most records that wait for those of another reading, and that are searched to evaluate a reading.
const RECORDS_HELD_MAX: usize = 1_000;

/// Visits the matches in the requested order, and returns what they cover.
pub(super) async fn for_each(
    session: &Session,
    request: &v1::QueryRequest,
    visit: impl FnMut(v1::AuditRecord) -> Result<(), Failure>,
) -> Result<v1::Coverage, Failure> {
    let mut sink = Sink { visit, remaining: request.limit, omitted: None, has_success: false };
    let others = alternative_subjects(&request.subject);
    let mut is_holding = !others.is_empty();
    let mut held = VecDeque::new();
    let hold_or_visit = |record: v1::AuditRecord| {
        is_holding &= !is_relevant(&record) && held.len() < RECORDS_HELD_MAX;
        held.push_back(record);
        if is_holding { Ok(()) } else { held.drain(..).try_for_each(|record| sink.push(record)) }
    };
    let mut coverage = search::for_each(session, request.clone(), hold_or_visit).await?;
    if is_holding && let Some(subject) = first_with_records(session, request, others).await? {
        session.out.note(&format!("no record is about {} itself, so the records of {subject} are shown too", request.subject));
        let merge = |record: v1::AuditRecord| {
            while let Some(earlier) = held.pop_front_if(|other| (other.seq < record.seq) == request.oldest_first) {
                sink.push(earlier)?;
            }
            sink.push(record)
        };
        let mut more = search::for_each(session, v1::QueryRequest { subject, ..request.clone() }, merge).await?;
        more.gaps.retain(|gap| !coverage.gaps.contains(gap));
        coverage.gaps.extend(more.gaps);
    }
    held.into_iter().try_for_each(|record| sink.push(record))?;
    if let Some(seq) = sink.omitted {
        let text = format!("more records match than the limit allows, starting with record {seq}; raise the limit");
        coverage.gaps.retain(|gap| gap.kind() != Some(v1::GapKind::Limit));
        coverage.gaps.push(v1::CoverageGap { kind: v1::GapKind::Limit.to_string(), seq, text, ..Default::default() });
    }
    if !sink.has_success {
        environments::warn_if_missing(session, &request.environment).await;
    }
    Ok(v1::Coverage { complete: coverage.gaps.is_empty(), ..coverage })
}

/// Applies the limit to the records of all readings together.
struct Sink<V> {
    visit: V,
    remaining: u32,
    /// The first record beyond the limit.
    omitted: Option<u64>,
    has_success: bool,
}

impl<V: FnMut(v1::AuditRecord) -> Result<(), Failure>> Sink<V> {
    fn push(&mut self, record: v1::AuditRecord) -> Result<(), Failure> {
        if self.remaining == 0 {
            self.omitted.get_or_insert(record.seq);
            return Ok(());
        }
        self.remaining -= 1;
        self.has_success |= search::is_success(&record);
        (self.visit)(record)
    }
}

async fn first_with_records(
    session: &Session,
    request: &v1::QueryRequest,
    subjects: Vec<String>,
) -> Result<Option<String>, Failure> {
    for subject in subjects {
        let mut is_found = false;
        let probe = v1::QueryRequest { subject: subject.clone(), limit: RECORDS_HELD_MAX as u32, ..request.clone() };
        let evaluate = |record: v1::AuditRecord| {
            is_found |= is_relevant(&record);
            Ok(())
        };
        search::for_each(session, probe, evaluate).await?;
        if is_found {
            return Ok(Some(subject));
        }
    }
    Ok(None)
}

/// Returns other readings of a subject: the path without a version suffix or leading `/`, and that path as a prefix.
fn alternative_subjects(subject: &str) -> Vec<String> {
    let bare = subject.trim_start_matches('/');
    let path = split_version(bare).map_or(bare, |(path, _)| path);
    let prefix = if path.ends_with(['/', '*']) { path.to_owned() } else { format!("{path}/") };
    let mut subjects = vec![path.to_owned(), prefix];
    subjects.dedup();
    subjects.retain(|other| other != subject && !path.is_empty());
    subjects
}

/// Whether a record suggests that its subject exists. Audit operations and refused requests (such as "not found") do not.
fn is_relevant(record: &v1::AuditRecord) -> bool {
    Outcome::parse(&record.outcome) != Some(Outcome::Refused) && !record.operation.starts_with("audit.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_understood_as_tables_and_people_write_it() {
        for (subject, meant) in [
            ("app/a@v1", &["app/a", "app/a/"][..]),
            ("/app/a", &["app/a", "app/a/"]),
            ("app", &["app/"]),
            ("/app/", &["app/"]),
            ("app/", &[]),
            ("app*", &[]),
            ("", &[]),
        ] {
            assert_eq!(alternative_subjects(subject), meant, "{subject}");
        }
    }
}
