//! The fields by which the index groups records, and the filters that select them.

use proto_record::leaf::{Leaf, Outcome};
use serde::{Deserialize, Serialize};

/// The fields that repetitions of an operation share: subject, actor, token and outcome. Activities sort by subject first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Activity<T> {
    /// The path, token, policy or member concerned.
    pub subject: T,
    /// The environment, or empty.
    pub environment: T,
    /// The secret's id, or 0.
    pub secret: u64,
    /// The secret's version, or 0.
    pub version: u64,
    /// The operation's code.
    pub operation: u16,
    /// The operation's outcome.
    pub outcome: Outcome,
    /// The caller, or `-` if unauthenticated.
    pub actor: T,
    /// The accessor of the caller's token, or zeros.
    pub accessor: [u8; 12],
}

/// An activity, with its records in one chapter.
#[derive(Clone, Copy)]
pub(super) struct IndexEntry<'a> {
    pub(super) activity: Activity<&'a str>,
    /// The timestamp of its last record.
    pub(super) last_us: u64,
    /// The offsets of its records from the start of the chapter, ascending.
    pub(super) offsets: &'a [u16],
}

/// Selects records. A field that is `None` matches every record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordFilter {
    /// The subject, or a prefix of it.
    pub subject: Option<Subject>,
    /// The environment's name.
    pub environment: Option<String>,
    /// The secret's id.
    pub secret: Option<u64>,
    /// The operation's code.
    pub operation: Option<u16>,
    /// The operation's outcome.
    pub outcome: Option<Outcome>,
    /// The caller.
    pub actor: Option<String>,
    /// The accessor of the caller's token.
    pub accessor: Option<[u8; 12]>,
    /// The request id.
    pub request: Option<[u8; 16]>,
}

/// A filter on the subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Matches exactly this subject.
    Exact(String),
    /// Matches every subject with this prefix.
    Prefix(String),
}

impl Subject {
    fn matches(&self, subject: &str) -> bool {
        match self {
            Subject::Exact(text) => subject == text,
            Subject::Prefix(text) => subject.starts_with(text.as_str()),
        }
    }
}

impl<T> Activity<T> {
    /// Returns a copy with this subject, environment and actor.
    pub(super) fn with_texts<U>(&self, [subject, environment, actor]: [U; 3]) -> Activity<U> {
        let Activity { secret, version, operation, outcome, accessor, .. } = *self;
        Activity { subject, environment, secret, version, operation, outcome, actor, accessor }
    }
}

impl<'a> Activity<&'a str> {
    /// Extracts the activity of a record.
    #[must_use]
    pub fn from_leaf(leaf: &Leaf<'a>) -> Activity<&'a str> {
        let Leaf { subject, environment, secret, version, operation, outcome, actor, accessor, .. } = *leaf;
        Activity { subject, environment, secret, version, operation, outcome, actor, accessor }
    }

    /// Converts the borrowed strings to owned ones.
    #[must_use]
    pub fn into_owned(self) -> Activity<String> {
        self.with_texts([self.subject, self.environment, self.actor].map(str::to_owned))
    }

    /// The index terms: 32-bit hashes of the commonly searched fields. They can collide.
    pub(super) fn terms(&self) -> [u32; 6] {
        [
            term(0, self.environment.as_bytes()),
            term(1, self.actor.as_bytes()),
            term(2, &self.accessor),
            term(3, &self.secret.to_be_bytes()),
            term(4, &self.operation.to_be_bytes()),
            term(5, &(self.outcome as u16).to_be_bytes()),
        ]
    }
}

impl RecordFilter {
    /// Whether a record matches the filter.
    #[must_use]
    pub fn matches(&self, leaf: &Leaf<'_>) -> bool {
        self.request.is_none_or(|request| request == leaf.request) && self.matches_activity(&Activity::from_leaf(leaf))
    }

    /// Like [`matches`](RecordFilter::matches), but ignores the request id.
    pub(super) fn matches_activity(&self, activity: &Activity<&str>) -> bool {
        self.subject.as_ref().is_none_or(|subject| subject.matches(activity.subject))
            && self.environment.as_ref().is_none_or(|environment| environment == activity.environment)
            && self.secret.is_none_or(|secret| secret == activity.secret)
            && self.operation.is_none_or(|operation| operation == activity.operation)
            && self.outcome.is_none_or(|outcome| outcome == activity.outcome)
            && self.actor.as_ref().is_none_or(|actor| actor == activity.actor)
            && self.accessor.is_none_or(|accessor| accessor == activity.accessor)
    }

    /// Whether a record has all of the filter's [terms](RecordFilter::terms). That does not imply a match.
    pub(super) fn shares_terms_with(&self, leaf: &Leaf<'_>) -> bool {
        let terms = Activity::from_leaf(leaf).terms();
        self.terms().iter().all(|term| terms.contains(term))
    }

    /// The [terms](Activity::terms) that every matching activity has.
    pub(super) fn terms(&self) -> Vec<u32> {
        let template = Activity {
            subject: "",
            environment: self.environment.as_deref().unwrap_or_default(),
            secret: self.secret.unwrap_or_default(),
            version: 0,
            operation: self.operation.unwrap_or_default(),
            outcome: self.outcome.unwrap_or(Outcome::Done),
            actor: self.actor.as_deref().unwrap_or_default(),
            accessor: self.accessor.unwrap_or_default(),
        };
        let is_set = [
            self.environment.is_some(),
            self.actor.is_some(),
            self.accessor.is_some(),
            self.secret.is_some(),
            self.operation.is_some(),
            self.outcome.is_some(),
        ];
        template.terms().into_iter().zip(is_set).filter_map(|(term, is_set)| is_set.then_some(term)).collect()
    }
}

fn term(kind: u8, text: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[kind]);
    hasher.update(text);
    hasher.finalize()
}

/// A 24-bit hash of a request id. Two ids collide with a probability of one in 16 million.
pub(super) fn request_term(request: &[u8; 16]) -> u32 {
    term(6, request) >> 8
}
