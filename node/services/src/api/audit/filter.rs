//! Parses an audit query into record filters.

use crate::api::people::Logins;
use node_core::archive::{Archive, ArchiveSearch};
use node_core::status::Refused;
use node_domain::ids::Accessor;
use node_domain::operation::Operation;
use proto::v1;
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::journal::JournalError;
use storage::journal_index::{JournalIndex, RecordFilter, Search, Subject};

/// The number of records returned if the query sets no limit.
const LIMIT_DEFAULT: usize = 1000;

/// A parsed query.
pub(super) struct Filter {
    query: v1::QueryRequest,
    /// One for each pair of an actor and a subject.
    filters: Vec<RecordFilter>,
    pub(super) limit: usize,
}

impl Filter {
    pub(super) fn parse(query: v1::QueryRequest) -> Result<Filter, Refused> {
        let operation = parse_optional(&query.operation, |word| Operation::ALL.iter().find(|known| known.word() == word))
            .map_err(|()| {
                let words: Vec<_> = Operation::ALL.iter().map(|known| known.word()).collect();
                Refused::invalid_argument(format!("operation must be one of {}", words.join(", ")))
            })?;
        let outcome = parse_optional(query.outcome.as_str(), Outcome::parse)
            .map_err(|()| Refused::invalid_argument("outcome must be done, denied, refused or violation"))?;
        let accessor = parse_optional(&query.accessor, |text| Accessor::parse(text).ok())
            .map_err(|()| Refused::invalid_argument("accessor must be the 24 hexadecimal digits that `token list` shows"))?;
        let request = parse_optional(&*query.request_id, |id| id.try_into().ok());
        let text = |text: &String| (!text.is_empty()).then(|| text.clone());
        let filter = RecordFilter {
            subject: parse_subject(&query.subject),
            environment: text(&query.environment),
            secret: (query.secret_id > 0).then_some(query.secret_id),
            operation: operation.map(|operation| *operation as u16),
            outcome,
            actor: text(&query.actor),
            accessor: accessor.map(|accessor| accessor.0),
            request: request.unwrap_or_default(),
        };
        let limit = match query.limit {
            // No record has such an id.
            _ if request.is_err() => 0,
            0 => LIMIT_DEFAULT,
            limit => limit as usize,
        };
        Ok(Filter { query, filters: vec![filter], limit })
    }

    /// Replaces the actor with the logins that its name resolves to. An entity without a login matches nothing.
    pub(super) fn set_actors(&mut self, logins: &Logins) {
        let Some(filter) = self.filters.first().filter(|_| !logins.is_empty()).cloned() else { return };
        self.filters = logins.iter().map(|login| RecordFilter { actor: Some(login.to_string()), ..filter.clone() }).collect();
    }

    /// Also matches the records with these subjects. Call it after `set_actors`.
    pub(super) fn add_subjects(&mut self, subjects: &BTreeSet<String>) {
        let with_subject = |filter: &RecordFilter, subject: &String| RecordFilter {
            subject: Some(Subject::Exact(subject.clone())),
            ..filter.clone()
        };
        let others = subjects.iter().filter(|subject| **subject != self.query.subject);
        let added: Vec<_> =
            others.flat_map(|subject| self.filters.iter().map(move |filter| with_subject(filter, subject))).collect();
        self.filters.extend(added);
    }

    /// Whether the oldest records come first.
    pub(super) fn is_oldest_first(&self) -> bool {
        self.query.oldest_first
    }

    /// Whether the query searches the backed-up records that a restore did not include.
    pub(super) fn is_unrestored(&self) -> bool {
        self.query.unrestored
    }

    /// Whether a record matches, for a search without an index.
    pub(super) fn matches(&self, leaf: &Leaf<'_>) -> bool {
        let v1::QueryRequest { from_ms, to_ms, from_seq, to_seq, .. } = self.query;
        let is_within = |value: u64, from: u64, to: u64| value >= from && (to == 0 || value <= to);
        is_within(leaf.seq, from_seq, to_seq)
            && is_within(leaf.stamp_us / 1000, from_ms, to_ms)
            && self.filters.iter().any(|filter| filter.matches(leaf))
    }

    /// Starts a search of the records up to `head`: those on this node's disk, and older ones in the backup store.
    pub(super) fn search(
        self,
        index: Arc<JournalIndex>,
        archive: Arc<Archive>,
        head: u64,
    ) -> Result<(Search, ArchiveSearch), JournalError> {
        let v1::QueryRequest { from_ms, to_ms, from_seq, to_seq, oldest_first, .. } = self.query;
        let since = |ms: u64| index.first_since(ms.saturating_mul(1000));
        let start = from_seq.max(if from_ms == 0 { 0 } else { since(from_ms)? });
        let last = if to_seq == 0 { head } else { to_seq.min(head) };
        // The last millisecond is inclusive.
        let end = (last + 1).min(if to_ms == 0 { u64::MAX } else { since(to_ms.saturating_add(1))? });
        let search = Search::any_of(index, self.filters.clone(), start..end, oldest_first);
        let stamps_us =
            from_ms.saturating_mul(1000)..if to_ms == 0 { u64::MAX } else { to_ms.saturating_add(1).saturating_mul(1000) };
        let archived = from_seq.max(archive.first_seq())..search.retained_from().min(last + 1);
        Ok((search, ArchiveSearch::new(archive, self.filters, archived, stamps_us, oldest_first)))
    }
}

/// Parses an optional field. An empty one is `None`.
fn parse_optional<N: AsRef<[U]> + ?Sized, U, T>(input: &N, parse: impl FnOnce(&N) -> Option<T>) -> Result<Option<T>, ()> {
    if input.as_ref().is_empty() { Ok(None) } else { parse(input).map(Some).ok_or(()) }
}

/// Parses an exact path, or a prefix if it ends in `/` or `*`.
pub(super) fn parse_subject(text: &str) -> Option<Subject> {
    let prefix = text.strip_suffix('*').unwrap_or(text);
    let is_prefix = prefix.len() < text.len() || prefix.ends_with('/');
    (!text.is_empty()).then(|| if is_prefix { Subject::Prefix(prefix.to_owned()) } else { Subject::Exact(text.to_owned()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_a_path_or_all_below_it() {
        assert_eq!(parse_subject(""), None);
        assert_eq!(parse_subject("db"), Some(Subject::Exact("db".into())));
        assert_eq!(parse_subject("db/"), Some(Subject::Prefix("db/".into())));
        assert_eq!(parse_subject("db*"), Some(Subject::Prefix("db".into())));
        assert_eq!(parse_subject("*"), Some(Subject::Prefix(String::new())));
    }

    #[test]
    fn what_no_record_can_have_is_refused_by_name() {
        let refused = |asked| Filter::parse(asked).err().unwrap().to_string();
        assert!(
            refused(v1::QueryRequest { operation: "get".into(), ..Default::default() }).starts_with("operation must be one of")
        );
        assert!(refused(v1::QueryRequest { outcome: "fine".into(), ..Default::default() }).starts_with("outcome must be"));
        assert!(refused(v1::QueryRequest { accessor: "hf_12".into(), ..Default::default() }).starts_with("accessor must be"));
        let limit = |request_id: Vec<u8>| {
            Filter::parse(v1::QueryRequest { request_id: request_id.into(), ..Default::default() }).ok().unwrap().limit
        };
        assert_eq!([vec![], vec![1; 16], vec![1; 3]].map(limit), [LIMIT_DEFAULT, LIMIT_DEFAULT, 0]);
    }
}
