//! A secret as clients of Vault see it.

use crate::vault::times::{moment, of_go};
use node_domain::ids::SecretId;
use node_domain::retention::VAULT_MARKS as MARKS;
use node_domain::secret::{About, Secret, Version, VersionState};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What Vault knows of a secret and Holdfast does not: a few words in the secret's custom metadata, which clients of Vault are not shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Marks {
    /// Versions up to this one were removed with their metadata. Numbers at a path never go back, but those shown to clients of Vault do.
    pub(super) after: u64,
    /// Clients see the secret although it has no version for them.
    pub(super) is_kept: bool,
    /// Each write has to name the version that it expects.
    pub(super) cas_required: bool,
    /// What the secret itself says of how many versions are kept, and for how many milliseconds, where its mount says something else.
    pub(super) own: Option<(u32, u64)>,
}

impl Marks {
    /// The marks of this secret. Copies and promotions carry the text of their source: its count of versions is not theirs.
    fn parse(about: &About, secret: SecretId) -> Marks {
        let mut marks = Marks { own: about.own_keeping(), ..Marks::default() };
        for word in about.custom.get(MARKS).into_iter().flat_map(|text| text.split(' ')) {
            match word.split_once('=') {
                Some(("after", counted)) => {
                    let own = counted.split_once('@').filter(|(_, id)| *id == secret.0.to_string());
                    marks.after = own.and_then(|(number, _)| number.parse().ok()).unwrap_or(0);
                }
                None if word == "kept" => marks.is_kept = true,
                None if word == "cas" => marks.cas_required = true,
                _ => {}
            }
        }
        marks
    }

    /// Custom metadata of this secret with these marks in it.
    pub(super) fn within(&self, secret: SecretId, mut custom: BTreeMap<String, String>) -> BTreeMap<String, String> {
        custom.remove(MARKS);
        if *self != Marks::default() {
            custom.insert(MARKS.to_owned(), self.text(secret));
        }
        custom
    }

    fn text(&self, secret: SecretId) -> String {
        let mut words = Vec::new();
        words.extend((self.after > 0).then(|| format!("after={}@{}", self.after, secret.0)));
        words.extend(self.is_kept.then(|| "kept".to_owned()));
        words.extend(self.cas_required.then(|| "cas".to_owned()));
        words.extend(self.own.map(|(versions, ms)| format!("own={versions}/{ms}")));
        words.join(" ")
    }
}

/// A secret with its marks.
pub(super) struct Known {
    pub(super) secret: Arc<Secret>,
    pub(super) marks: Marks,
}

impl Known {
    pub(super) fn new(secret: Arc<Secret>) -> Known {
        let marks = Marks::parse(&secret.about, secret.id);
        Known { secret, marks }
    }

    /// Whether it is there for clients of Vault.
    pub(super) fn is_there(&self) -> bool {
        self.newest() > 0 || self.marks.is_kept
    }

    /// The number of its newest version that clients of Vault know; 0 where it has none for them.
    pub(super) fn newest(&self) -> u64 {
        self.secret.newest.saturating_sub(self.marks.after)
    }

    /// Its versions, by the numbers that clients of Vault know.
    pub(super) fn versions(&self) -> impl Iterator<Item = (u64, &Version)> {
        let shown = self.secret.versions.iter().filter(|version| version.number > self.marks.after);
        shown.map(|version| (version.number - self.marks.after, version))
    }

    /// The version with this number; 0 is the newest.
    pub(super) fn version(&self, number: u64) -> Option<(u64, &Version)> {
        if number == 0 { self.versions().last() } else { self.versions().find(|(shown, _)| *shown == number) }
    }

    pub(super) fn custom(&self) -> BTreeMap<String, String> {
        let mut custom = self.secret.about.custom.clone();
        custom.remove(MARKS);
        custom
    }

    fn shown_custom(&self) -> Value {
        let custom = self.custom();
        if custom.is_empty() { Value::Null } else { json!(custom) }
    }

    /// How many versions are kept and for how many milliseconds, as the secret itself says.
    pub(super) fn own(&self) -> (u32, u64) {
        let about = &self.secret.about;
        self.marks.own.unwrap_or((about.max_versions, about.ttl_ms.unwrap_or(0)))
    }

    fn life(&self, version: &Version) -> Map<String, Value> {
        let ended = match version.state {
            VersionState::Live => self.secret.end_of(version),
            // When exactly is on the journal only; nothing has changed since this.
            VersionState::Deleted => Some(self.secret.updated),
            VersionState::Destroyed => None,
        };
        let life = [
            ("created_time", moment(Some(version.created)).into()),
            ("deletion_time", moment(ended).into()),
            ("destroyed", (version.state == VersionState::Destroyed).into()),
        ];
        life.map(|(name, value): (&str, Value)| (name.to_owned(), value)).into_iter().collect()
    }

    /// What goes with the value of a version.
    pub(super) fn beside_value(&self, (number, version): (u64, &Version)) -> Value {
        let mut life = self.life(version);
        life.insert("version".into(), number.into());
        life.insert("custom_metadata".into(), self.shown_custom());
        life.into()
    }

    /// Everything but values.
    pub(super) fn whole(&self) -> Value {
        let (max_versions, ttl_ms) = self.own();
        let versions: Map<String, Value> =
            self.versions().map(|(number, version)| (number.to_string(), self.life(version).into())).collect();
        let is_pruned = self.versions().next().is_some_and(|(number, _)| number > 1);
        json!({
            "cas_required": self.marks.cas_required,
            "created_time": moment(Some(self.secret.created)),
            "current_metadata_version": 0,
            "current_version": self.newest(),
            "custom_metadata": self.shown_custom(),
            "delete_version_after": of_go(ttl_ms),
            "max_versions": max_versions,
            "metadata_cas_required": false,
            "oldest_version": if is_pruned { self.versions().next().map_or(0, |(number, _)| number) } else { 0 },
            "updated_time": moment(Some(self.secret.updated)),
            "versions": versions,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::{SecretPath, Stamp};

    fn marked(text: &str) -> About {
        About { custom: [(MARKS.to_owned(), text.to_owned())].into(), ..About::default() }
    }

    #[test]
    fn marks_are_read_back_and_leave_no_trace_where_there_are_none() {
        let marks = Marks { after: 3, is_kept: true, cas_required: true, own: Some((5, 60_000)) };
        let id = SecretId(17);
        assert_eq!(marks.text(id), "after=3@17 kept cas own=5/60000");
        assert_eq!(Marks::parse(&marked(&marks.text(id)), id), marks);
        let custom: BTreeMap<_, _> = [("team".to_owned(), "a".to_owned())].into();
        assert_eq!(Marks::default().within(id, marks.within(id, custom.clone())), custom);
    }

    #[test]
    fn a_copy_counts_its_own_versions() {
        for text in ["after=3@17", "after=3", "after=3@", "after=@18"] {
            assert_eq!(Marks::parse(&marked(text), SecretId(18)).after, 0, "{text}");
        }
    }

    #[test]
    fn a_secret_with_fewer_versions_than_its_mark_says_has_none() {
        let secret = Secret {
            id: SecretId(17),
            path: SecretPath::parse("db").unwrap(),
            about: marked("after=99@17 kept").into(),
            created: Stamp(1),
            updated: Stamp(1),
            newest: 1,
            versions: Box::default(),
            summand: Default::default(),
        };
        assert_eq!(Known::new(Arc::new(secret)).whole()["current_version"], 0);
    }
}
