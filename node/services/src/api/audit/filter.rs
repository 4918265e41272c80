//! What a query asks for.

use crate::api::people::Logins;
use node_core::archive::{Archive, PastSearch};
use node_core::status::Refused;
use node_domain::ids::Accessor;
use node_domain::operation::Operation;
use proto::v1;
use proto_record::leaf::{Leaf, Outcome};
use std::sync::Arc;
use storage::journal::JournalError;
use storage::journal_index::{JournalIndex, Search, Subject, Wanted};

/// Records of a query whose caller does not say how many.
const LIMIT_DEFAULT: usize = 1000;
const OUTCOMES: [Outcome; 4] = [Outcome::Done, Outcome::Denied, Outcome::Refused, Outcome::Violation];

/// A query, parsed.
pub(super) struct Filter {
    asked: v1::QueryRequest,
    /// One for each actor.
    wanted: Vec<Wanted>,
    pub(super) limit: usize,
}

impl Filter {
    pub(super) fn parse(asked: v1::QueryRequest) -> Result<Filter, Refused> {
        let operation =
            named(&asked.operation, |word| Operation::ALL.iter().find(|known| known.word() == word)).map_err(|()| {
                let words: Vec<_> = Operation::ALL.iter().map(|known| known.word()).collect();
                Refused::invalid_argument(format!("operation must be one of {}", words.join(", ")))
            })?;
        let outcome = named(&asked.outcome, |word| OUTCOMES.into_iter().find(|known| known.word() == word))
            .map_err(|()| Refused::invalid_argument("outcome must be done, denied, refused or violation"))?;
        let accessor = named(&asked.accessor, |text| Accessor::parse(text).ok())
            .map_err(|()| Refused::invalid_argument("accessor must be the 24 hexadecimal digits that `token list` shows"))?;
        let request = named(&*asked.request_id, |id| id.try_into().ok());
        let text = |text: &String| (!text.is_empty()).then(|| text.clone());
        let wanted = Wanted {
            subject: subject(&asked.subject),
            environment: text(&asked.environment),
            secret: (asked.secret_id > 0).then_some(asked.secret_id),
            operation: operation.map(|operation| *operation as u16),
            outcome,
            actor: text(&asked.actor),
            accessor: accessor.map(|accessor| accessor.0),
            request: request.unwrap_or_default(),
        };
        let limit = match asked.limit {
            // No record has such an id.
            _ if request.is_err() => 0,
            0 => LIMIT_DEFAULT,
            limit => limit as usize,
        };
        Ok(Filter { asked, wanted: vec![wanted], limit })
    }

    /// Replaces the actor by the logins that its name means. An entity without a login matches nothing.
    pub(super) fn set_actors(&mut self, logins: &Logins) {
        let Some(wanted) = self.wanted.first().filter(|_| !logins.is_empty()).cloned() else { return };
        self.wanted = logins.iter().map(|login| Wanted { actor: Some(login.to_string()), ..wanted.clone() }).collect();
    }

    /// Whether the oldest records come first.
    pub(super) fn is_oldest_first(&self) -> bool {
        self.asked.oldest_first
    }

    /// Whether it searches the records that a restore left behind.
    pub(super) fn is_of_unrestored(&self) -> bool {
        self.asked.unrestored
    }

    /// Whether a record matches, for a search without an index.
    pub(super) fn matches(&self, leaf: &Leaf<'_>) -> bool {
        let v1::QueryRequest { from_ms, to_ms, from_seq, to_seq, .. } = self.asked;
        let is_within = |value: u64, from: u64, to: u64| value >= from && (to == 0 || value <= to);
        is_within(leaf.seq, from_seq, to_seq)
            && is_within(leaf.stamp_us / 1000, from_ms, to_ms)
            && self.wanted.iter().any(|wanted| wanted.fits(leaf))
    }

    /// Begins to look among the records up to `head`: those on this node's disk, and those before them in the backup store.
    pub(super) fn search(
        self,
        index: Arc<JournalIndex>,
        archive: Arc<Archive>,
        head: u64,
    ) -> Result<(Search, PastSearch), JournalError> {
        let v1::QueryRequest { from_ms, to_ms, from_seq, to_seq, oldest_first, .. } = self.asked;
        let since = |ms: u64| index.first_since(ms.saturating_mul(1000));
        let start = from_seq.max(if from_ms == 0 { 0 } else { since(from_ms)? });
        let last = if to_seq == 0 { head } else { to_seq.min(head) };
        // All of the last millisecond counts.
        let end = (last + 1).min(if to_ms == 0 { u64::MAX } else { since(to_ms.saturating_add(1))? });
        let search = Search::any_of(index, self.wanted.clone(), start..end, oldest_first);
        let stamps_us =
            from_ms.saturating_mul(1000)..if to_ms == 0 { u64::MAX } else { to_ms.saturating_add(1).saturating_mul(1000) };
        let past = from_seq.max(archive.first_seq())..search.held_from().min(last + 1);
        Ok((search, PastSearch::new(archive, self.wanted, (past, stamps_us), oldest_first)))
    }
}

/// What stands for something, if it is given at all.
fn named<N: AsRef<[U]> + ?Sized, U, T>(given: &N, parse: impl FnOnce(&N) -> Option<T>) -> Result<Option<T>, ()> {
    if given.as_ref().is_empty() { Ok(None) } else { parse(given).map(Some).ok_or(()) }
}

/// A path, or all that begins so where it ends in `/` or `*`.
pub(super) fn subject(asked: &str) -> Option<Subject> {
    let beginning = asked.strip_suffix('*').unwrap_or(asked);
    let is_open = beginning.len() < asked.len() || beginning.ends_with('/');
    (!asked.is_empty()).then(|| if is_open { Subject::Begins(beginning.to_owned()) } else { Subject::Is(asked.to_owned()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_a_path_or_all_below_it() {
        assert_eq!(subject(""), None);
        assert_eq!(subject("db"), Some(Subject::Is("db".into())));
        assert_eq!(subject("db/"), Some(Subject::Begins("db/".into())));
        assert_eq!(subject("db*"), Some(Subject::Begins("db".into())));
        assert_eq!(subject("*"), Some(Subject::Begins(String::new())));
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
