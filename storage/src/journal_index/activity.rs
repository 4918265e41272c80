//! What records have in common when the same is done again, and what may be asked of them.

use proto_record::leaf::{Leaf, Outcome};
use serde::{Deserialize, Serialize};

/// Who did what to what, by which token, and how it ended. Deeds are in the order of their subjects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Activity<T> {
    /// The path, token, policy or member concerned.
    pub subject: T,
    /// The environment concerned, empty where none.
    pub environment: T,
    /// The secret concerned, 0 where none.
    pub secret: u64,
    /// Its version, 0 where none.
    pub version: u64,
    /// A number from the table of operations.
    pub operation: u16,
    /// How it ended.
    pub outcome: Outcome,
    /// Who asked, `-` where nobody was recognised.
    pub actor: T,
    /// The public id of the token shown, zeros where none.
    pub accessor: [u8; 12],
}

/// A deed, and when it was done in one chapter.
#[derive(Clone, Copy)]
pub(super) struct IndexEntry<'a> {
    pub(super) activity: Activity<&'a str>,
    /// The stamp of its last record.
    pub(super) last_us: u64,
    /// Its records, counted from the first that the chapter can have, ascending.
    pub(super) offsets: &'a [u16],
}

/// What records are asked for. What is left out fits every record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordFilter {
    /// What was it done to?
    pub subject: Option<Subject>,
    /// In which environment?
    pub environment: Option<String>,
    /// To which secret?
    pub secret: Option<u64>,
    /// What was done?
    pub operation: Option<u16>,
    /// How did it end?
    pub outcome: Option<Outcome>,
    /// Who did it?
    pub actor: Option<String>,
    /// By which token?
    pub accessor: Option<[u8; 12]>,
    /// In which request?
    pub request: Option<[u8; 16]>,
}

/// One subject, or all that begin alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Exactly this.
    Exact(String),
    /// All that begin so.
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
    /// The same with this subject, environment and actor.
    pub(super) fn with_texts<U>(&self, [subject, environment, actor]: [U; 3]) -> Activity<U> {
        let Activity { secret, version, operation, outcome, accessor, .. } = *self;
        Activity { subject, environment, secret, version, operation, outcome, actor, accessor }
    }
}

impl<'a> Activity<&'a str> {
    /// What a record says.
    #[must_use]
    pub fn from_leaf(leaf: &Leaf<'a>) -> Activity<&'a str> {
        let Leaf { subject, environment, secret, version, operation, outcome, actor, accessor, .. } = *leaf;
        Activity { subject, environment, secret, version, operation, outcome, actor, accessor }
    }

    /// The same, to keep.
    #[must_use]
    pub fn into_owned(self) -> Activity<String> {
        self.with_texts([self.subject, self.environment, self.actor].map(str::to_owned))
    }

    /// Short numbers that stand for what most deeds are looked for by. Two texts may have the same.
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
    /// Whether a record is what is asked for.
    #[must_use]
    pub fn matches(&self, leaf: &Leaf<'_>) -> bool {
        self.request.is_none_or(|request| request == leaf.request) && self.matches_activity(&Activity::from_leaf(leaf))
    }

    /// As [`fits`](Wanted::fits), whatever the request.
    pub(super) fn matches_activity(&self, activity: &Activity<&str>) -> bool {
        self.subject.as_ref().is_none_or(|subject| subject.matches(activity.subject))
            && self.environment.as_ref().is_none_or(|environment| environment == activity.environment)
            && self.secret.is_none_or(|secret| secret == activity.secret)
            && self.operation.is_none_or(|operation| operation == activity.operation)
            && self.outcome.is_none_or(|outcome| outcome == activity.outcome)
            && self.actor.as_ref().is_none_or(|actor| actor == activity.actor)
            && self.accessor.is_none_or(|accessor| accessor == activity.accessor)
    }

    /// Whether a record has all [terms](Wanted::terms) of the question. It need not fit for that.
    pub(super) fn shares_terms_with(&self, leaf: &Leaf<'_>) -> bool {
        let terms = Activity::from_leaf(leaf).terms();
        self.terms().iter().all(|term| terms.contains(term))
    }

    /// The [terms](Deed::terms) that every deed has which fits.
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

/// A short number that stands for a request. One in 16 million others has the same.
pub(super) fn request_term(request: &[u8; 16]) -> u32 {
    term(6, request) >> 8
}
