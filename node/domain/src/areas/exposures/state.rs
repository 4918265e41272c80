//! The stored exposure rows. `state/exposures` applies the events that refer to secrets, and computes which exposures are open.
//!
//! A *holder* is a principal who read or wrote a value, a *leaver* is a principal who was disabled, deleted or offboarded, and a
//! *lineage* is the range of a secret's versions that contained a value. Audit records are *summarized* into these rows before
//! they are archived. *The upgrade* is the point at which the cluster began to track exposures.

use super::rows::{self, clear, copy, rows_of};
use super::{
    Access, Exposure, ExposureCause, ExposuresCommand, ExposuresEvent, ExposuresSystemCommand, HOLDERS_MAX, Holder, Lineage,
    Revocation, SignOff, TokenName, TokenNames, ValueId, VersionId,
};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, Stamp};
use crate::record::{Digest, RecordContext, Set, Single, Table, variant};
use crate::schemas;
use crate::secret::fingerprints::Fingerprint;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::{Bound, RangeInclusive};

/// Once a value has this many holders, further people are recorded only by group.
const NAMED_PEOPLE_MAX: usize = 1_024;
/// The corresponding limit for principals that are not people, such as CI jobs. They may also fill only half of `HOLDERS_MAX`.
const NAMED_PROGRAMS_MAX: usize = 128;
/// The maximum number of secrets, per cause, that are considered when looking for exposures of the same credential.
const SOURCES_MAX: usize = 64;

/// The exposure state. Rows about a value stay while a version contains it, and afterwards until the leader prunes them to free
/// space.
#[derive(Clone, Debug, Default)]
pub struct Exposures {
    exposed: Table<ExposedRows>,
    sign_offs: Table<SignOffRows>,
    holders: Table<HolderRows>,
    lineages: Table<LineageRows>,
    revocations: Table<RevocationRows>,
    /// Invariant: the keys of `lineages`.
    lineage_index: OrdSet<(Fingerprint, SecretId)>,
    /// Invariant: the keys of `exposed`.
    exposed_index: OrdSet<(Fingerprint, ExposureCause, SecretId)>,
    departures: Table<DepartureRows>,
    accounts: Set<AccountRows>,
    unread: Set<UnreadRows>,
    /// It has no row while it has the default value.
    progress: Single<ProgressRow>,
    /// The names under which principals created tokens, so that a token's reads are attributed to its creator.
    pub token_names: TokenNames,
}

/// A leaver whose exposures are not all recorded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// The audit record of their departure.
    pub record: Revision,
    /// Whether the audit log search has finished, except for the records from before the upgrade.
    pub is_searched: bool,
}

/// How much of the audit log is summarized in the rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The last summarized record.
    pub through: Revision,
    /// Leaks and copies up to this record are known only from the audit log. 0 if there can be none.
    pub upgraded: Revision,
    /// The time of the record `upgraded`.
    pub since: Stamp,
}

/// One row of the state. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ExposuresRow {
    Exposed((ValueId, ExposureCause), Exposure),
    SignedOff((ValueId, ExposureCause), SignOff),
    Holder((ValueId, Holder), Access),
    Lineage(ValueId, Lineage),
    Departure(PrincipalName, Departure),
    /// An account, and a leaver for whom it was signed off that they cannot use the account.
    Account((PrincipalName, PrincipalName)),
    /// The last record of an archived segment that could not be read.
    Unread(Revision),
    Progress(Progress),
    TokenName(TokenName),
    Revocation(ValueId, Revocation),
}

schemas! {
    kind = Exposures::ROWS;
    ExposedRows = |key: &(ValueId, ExposureCause), exposure: &Exposure| ExposuresRow::Exposed(key.clone(), *exposure);
    SignOffRows = |key: &(ValueId, ExposureCause), sign_off: &SignOff| variant(1, (key, sign_off));
    HolderRows = |key: &(ValueId, Holder), access: &Access| variant(2, (key, access));
    LineageRows = |value: &ValueId, lineage: &Lineage| ExposuresRow::Lineage(*value, *lineage);
    DepartureRows = |name: &PrincipalName, departure: &Departure| ExposuresRow::Departure(name.clone(), *departure);
    AccountRows = |key: &(PrincipalName, PrincipalName)| ExposuresRow::Account(key.clone());
    UnreadRows = |last: &Revision| ExposuresRow::Unread(*last);
    ProgressRow = |progress: &Progress| ExposuresRow::Progress(*progress);
    pub(super) TokenNameRows = |name: &TokenName| variant(8, name);
    RevocationRows = |value: &ValueId, revocation: &Revocation| variant(9, (value, revocation));
}

impl Exposures {
    /// How many exposures are stored, open or not.
    #[must_use]
    pub fn count(&self) -> usize {
        self.exposed.len()
    }

    /// How many rows there are about values.
    #[must_use]
    pub fn value_rows(&self) -> usize {
        self.exposed.len() + self.holders.len() + self.lineages.len()
    }

    /// How much of the audit log is summarized.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.progress.unwrap_or_default()
    }

    /// The last records of the archived segments that could not be read.
    pub fn unread(&self) -> impl Iterator<Item = Revision> + '_ {
        self.unread.iter().copied()
    }

    /// Whether records from before the upgrade have yet to be summarized.
    #[must_use]
    pub fn has_backlog(&self) -> bool {
        self.progress().through < self.progress().upgraded || !self.unread.is_empty()
    }

    /// The leavers for whom the audit log has yet to be searched, each with the record by which they left.
    pub fn pending(&self) -> impl Iterator<Item = (&PrincipalName, Revision)> {
        self.departures.iter().filter(|(_, departure)| !departure.is_searched).map(|(name, departure)| (name, departure.record))
    }

    /// Returns the values that these principals read or wrote, according to the summarized records. Scans all holders.
    pub fn held_by(&self, principals: &BTreeSet<PrincipalName>) -> Vec<(ValueId, Access)> {
        let wanted: BTreeSet<_> =
            principals.iter().flat_map(|name| [Holder::Named(name.clone()), Holder::group_of(name)]).collect();
        let matching = self.holders.iter().filter(|((_, holder), _)| wanted.contains(holder));
        matching.map(|((value, _), access)| (*value, *access)).collect()
    }

    /// Whether the summarized records name this principal. It looks at all holders.
    #[must_use]
    pub fn has_holder(&self, principal: &PrincipalName) -> bool {
        self.holders.keys().any(|(_, holder)| matches!(holder, Holder::Named(name) if name == principal))
    }

    /// The value itself, and the copies of it that were made before credentials were compared.
    pub(crate) fn linked_copies(&self, value: ValueId) -> Vec<ValueId> {
        if !self.lineages.contains_key(&value) {
            return vec![value];
        }
        let others = self.secrets_with(value.fingerprint).map(|secret| ValueId { secret, ..value });
        others.filter(|other| self.are_linked(value, *other)).collect()
    }

    pub(crate) fn are_linked(&self, value: ValueId, other: ValueId) -> bool {
        self.lineage(value).zip(self.lineage(other)).is_some_and(|(value, other)| value.origin == other.origin)
    }

    pub(crate) fn lineage(&self, value: ValueId) -> Option<Lineage> {
        self.lineages.get(&value).copied()
    }

    /// The secrets that have a lineage of this credential.
    pub(crate) fn secrets_with(&self, fingerprint: Fingerprint) -> impl Iterator<Item = SecretId> {
        self.lineage_index.range((fingerprint, SecretId(0))..=(fingerprint, SecretId(u64::MAX))).map(|(_, secret)| *secret)
    }

    /// The exposures of a value, and then those of the same credential in other secrets.
    pub(crate) fn exposures_of_credential(&self, value: ValueId) -> Vec<(ValueId, &ExposureCause, &Exposure)> {
        let mut found: Vec<_> = self.causes_of(value).map(|(cause, exposure)| (value, cause, exposure)).collect();
        let mut start = Bound::Included((value.fingerprint, ExposureCause::Leak, SecretId(0)));
        loop {
            let rest = self.exposed_index.range((start, Bound::Unbounded));
            let mut rest = rest.take_while(|key| key.0 == value.fingerprint).peekable();
            let Some((_, cause, _)) = rest.peek().copied() else { return found };
            let sources = rest.take_while(|key| key.1 == *cause).take(SOURCES_MAX).map(|key| ValueId { secret: key.2, ..value });
            found.extend(sources.filter_map(|source| Some((source, cause, self.exposed.get(&(source, cause.clone()))?))));
            start = Bound::Excluded((value.fingerprint, cause.clone(), SecretId(u64::MAX)));
        }
    }

    pub(crate) fn is_known_to_anyone(&self, value: ValueId) -> bool {
        self.causes_of(value).next().is_some() || rows_of(&self.holders, value, first_holder()).next().is_some()
    }

    pub(crate) fn revocation(&self, value: ValueId) -> Option<&Revocation> {
        self.revocations.get(&value)
    }

    pub(crate) fn revocations_of(&self, secret: SecretId) -> impl Iterator<Item = (ValueId, &Revocation)> {
        self.revocations.range(value_range(secret)).map(|(value, revocation)| (*value, revocation))
    }

    pub(crate) fn causes_of(&self, value: ValueId) -> impl Iterator<Item = (&ExposureCause, &Exposure)> {
        rows_of(&self.exposed, value, ExposureCause::Leak)
    }

    pub(crate) fn exposed_values(&self) -> impl Iterator<Item = &(ValueId, ExposureCause)> {
        self.exposed.keys()
    }

    pub(crate) fn sign_off(&self, value: ValueId, cause: &ExposureCause) -> Option<&SignOff> {
        self.sign_offs.get(&(value, cause.clone()))
    }

    pub(crate) fn departure(&self, principal: &PrincipalName) -> Option<Departure> {
        self.departures.get(principal).copied()
    }

    pub(crate) fn is_account_signed_off(&self, account: &PrincipalName, leaver: &PrincipalName) -> bool {
        self.accounts.contains(&(account.clone(), leaver.clone()))
    }

    pub(crate) fn is_held(&self, value: ValueId, principal: &PrincipalName, access: Access) -> bool {
        let holders = [Holder::Named(principal.clone()), Holder::group_of(principal)];
        holders.into_iter().any(|holder| self.holders.get(&(value, holder)).is_some_and(|existing| *existing <= access))
    }

    /// The values that a version which is no longer kept may have had.
    pub(crate) fn possible_values(&self, VersionId { secret, number }: VersionId) -> Vec<ValueId> {
        let lineages = self.lineages.range(value_range(secret));
        lineages.filter(|(_, lineage)| (lineage.first..=lineage.last).contains(&number)).map(|(value, _)| *value).collect()
    }

    /// The values that have rows, of the secrets from `first` to `last`.
    pub(crate) fn values(&self, first: SecretId, last: SecretId) -> BTreeSet<ValueId> {
        let start = ValueId { secret: first, fingerprint: [0; 16] };
        let in_range = |value: &ValueId| value.secret <= last;
        let exposed = self.exposed.range((start, ExposureCause::Leak)..).map(|(key, _)| key.0).take_while(in_range);
        let signed = self.sign_offs.range((start, ExposureCause::Leak)..).map(|(key, _)| key.0).take_while(in_range);
        let held = self.holders.range((start, first_holder())..).map(|(key, _)| key.0).take_while(in_range);
        let linked = self.lineages.range(start..).map(|(value, _)| *value).take_while(in_range);
        exposed.chain(signed).chain(held).chain(linked).collect()
    }
}

impl Exposures {
    /// Records an exposure. If it already exists, its earlier sign-offs no longer apply.
    pub(crate) fn open(&mut self, key: (ValueId, ExposureCause), access: Access, ctx: &RecordContext<'_>, digest: &mut Digest) {
        let (access, since) = self.exposed.get(&key).map_or((access, ctx.stamp), |existing| (existing.access, existing.since));
        let exposure = Exposure { access, since, record: ctx.seq };
        self.set_exposure(key, Some(exposure), digest);
    }

    /// Removes the exposures with this cause that were first recorded at or after `since`.
    pub(crate) fn withdraw(&mut self, cause: &ExposureCause, since: Stamp, digest: &mut Digest) {
        let opened = self.exposed.iter().filter(|(key, exposure)| key.1 == *cause && exposure.since >= since);
        for key in opened.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.set_exposure(key, None, digest);
        }
    }

    pub(crate) fn set_sign_off(&mut self, key: (ValueId, ExposureCause), sign_off: SignOff, digest: &mut Digest) {
        self.sign_offs.set(key, Some(sign_off), digest);
    }

    pub(crate) fn set_departure(&mut self, principal: &PrincipalName, departure: Option<Departure>, digest: &mut Digest) {
        self.departures.set(principal.clone(), departure, digest);
    }

    pub(crate) fn add_holder(
        &mut self,
        value: ValueId,
        name: &PrincipalName,
        is_person: bool,
        access: Access,
        digest: &mut Digest,
    ) {
        if self.is_held(value, name, access) {
            return;
        }
        let (total_max, value_max) =
            if is_person { (HOLDERS_MAX, NAMED_PEOPLE_MAX) } else { (HOLDERS_MAX / 2, NAMED_PROGRAMS_MAX) };
        let has_capacity = self.holders.len() < total_max && rows_of(&self.holders, value, first_holder()).count() < value_max;
        let holder = if has_capacity { Holder::Named(name.clone()) } else { Holder::group_of(name) };
        self.holders.set((value, holder), Some(access), digest);
    }

    /// Links two versions with the same value, each given by its value and number. For records from before credentials were compared.
    pub(crate) fn link(&mut self, from: (ValueId, u64), to: (ValueId, u64), digest: &mut Digest) {
        let origin = self.lineages.get(&from.0).map_or(from.0.secret, |existing| existing.origin);
        if self.lineages.get(&to.0).is_some_and(|existing| existing.origin != origin) {
            for copy in self.linked_copies(to.0) {
                let merged = self.lineages.get(&copy).map(|existing| Lineage { origin, ..*existing });
                self.set_lineage(copy, merged, digest);
            }
        }
        for (value, number) in [from, to] {
            let (first, last) = self.lineages.get(&value).map_or((number, number), |existing| (existing.first, existing.last));
            self.set_lineage(value, Some(Lineage { origin, first: first.min(number), last: last.max(number) }), digest);
        }
    }

    /// Records that the version with this number had the value.
    pub(crate) fn extend_lineage(&mut self, value: ValueId, number: u64, digest: &mut Digest) {
        let existing = self.lineage(value).unwrap_or(Lineage { origin: value.secret, first: number, last: number });
        self.set_lineage(
            value,
            Some(Lineage { first: existing.first.min(number), last: existing.last.max(number), ..existing }),
            digest,
        );
    }

    pub(crate) fn set_revocation(&mut self, value: ValueId, revocation: Option<Revocation>, digest: &mut Digest) {
        self.revocations.set(value, revocation, digest);
    }

    /// Copies the exposures, sign-offs, holders and lineage of `from` to `to`: everyone who knows the former knows the latter.
    pub(crate) fn copy_rows(&mut self, from: ValueId, to: ValueId, digest: &mut Digest) {
        for (cause, exposure) in self.causes_of(from).map(|(cause, exposure)| (cause.clone(), *exposure)).collect::<Vec<_>>() {
            if self.exposed.get(&(to, cause.clone())).is_none_or(|existing| cause.reopens() && existing.record < exposure.record)
            {
                self.set_exposure((to, cause), Some(exposure), digest);
            }
        }
        copy(&mut self.sign_offs, from, to, ExposureCause::Leak, digest);
        copy(&mut self.holders, from, to, first_holder(), digest);
        if let Some(lineage) = self.lineage(from) {
            self.set_lineage(to, self.lineage(to).or(Some(lineage)), digest);
            [lineage.first, lineage.last].into_iter().for_each(|number| self.extend_lineage(to, number, digest));
        }
    }

    pub(crate) fn forget(&mut self, value: ValueId, digest: &mut Digest) {
        for cause in self.causes_of(value).map(|(cause, _)| cause.clone()).collect::<Vec<_>>() {
            self.set_exposure((value, cause), None, digest);
        }
        self.set_revocation(value, None, digest);
        clear(&mut self.sign_offs, value, ExposureCause::Leak, digest);
        clear(&mut self.holders, value, first_holder(), digest);
        self.set_lineage(value, None, digest);
    }

    /// Withdraws the sign-offs of an account: for one leaver, or for all.
    pub(crate) fn reopen_account(&mut self, account: &PrincipalName, leaver: Option<&PrincipalName>, digest: &mut Digest) {
        self.accounts.remove_where(digest, |(name, by)| name == account && leaver.is_none_or(|leaver| leaver == by));
    }

    pub(crate) fn set_progress(&mut self, progress: Progress, digest: &mut Digest) {
        self.progress.set((progress != Progress::default()).then_some(progress), digest);
    }

    pub(crate) fn set_exposure(&mut self, key: (ValueId, ExposureCause), exposure: Option<Exposure>, digest: &mut Digest) {
        rows::update_index(&mut self.exposed_index, (key.0.fingerprint, key.1.clone(), key.0.secret), exposure.is_some());
        self.exposed.set(key, exposure, digest);
    }

    fn set_lineage(&mut self, value: ValueId, lineage: Option<Lineage>, digest: &mut Digest) {
        rows::update_index(&mut self.lineage_index, (value.fingerprint, value.secret), lineage.is_some());
        self.lineages.set(value, lineage, digest);
    }

    fn advance(&mut self, through: Revision, is_unread: bool, digest: &mut Digest) {
        self.unread.set(through, is_unread, digest);
        self.set_progress(Progress { through: through.max(self.progress().through), ..self.progress() }, digest);
        if !self.has_backlog() {
            let searched = self
                .departures
                .iter()
                .filter(|(_, departure)| departure.is_searched)
                .map(|(name, departure)| (name.clone(), *departure));
            for (name, departure) in searched.collect::<Vec<_>>() {
                // Search again for a leaver who created tokens: the first search could not follow those tokens into the archive.
                let has_tokens = !self.token_names.created_by(&name).is_empty();
                self.set_departure(&name, has_tokens.then_some(Departure { is_searched: false, ..departure }), digest);
            }
        }
    }
}

impl Area for Exposures {
    type Command = ExposuresCommand;
    type SystemCommand = ExposuresSystemCommand;
    type Event = ExposuresEvent;
    type Row = ExposuresRow;

    const ROWS: u8 = 245;

    fn fold(&mut self, event: &ExposuresEvent, _ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        use ExposuresEvent as E;
        match event {
            E::AccountSignedOff { account, leavers, .. } => {
                for leaver in leavers {
                    self.accounts.insert((account.clone(), leaver.clone()), digest);
                }
            }
            E::Searched { leaver } => {
                let waiting = self.departure(leaver).filter(|_| self.has_backlog());
                self.set_departure(leaver, waiting.map(|departure| Departure { is_searched: true, ..departure }), digest);
            }
            E::Advanced { through, is_unread } => self.advance(*through, *is_unread, digest),
            // These events refer to secrets, so `State::fold_exposures` applies them.
            E::Opened { .. }
            | E::SignedOff { .. }
            | E::Noted { .. }
            | E::Pruned { .. }
            | E::Parsed { .. }
            | E::Withdrawn { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ExposuresRow> + '_ {
        use ExposuresRow as R;
        let exposed = self.exposed.iter().map(|(key, exposure)| R::Exposed(key.clone(), *exposure));
        exposed
            .chain(self.sign_offs.iter().map(|(key, sign_off)| R::SignedOff(key.clone(), sign_off.clone())))
            .chain(self.holders.iter().map(|(key, access)| R::Holder(key.clone(), *access)))
            .chain(self.lineages.iter().map(|(value, lineage)| R::Lineage(*value, *lineage)))
            .chain(self.departures.iter().map(|(name, departure)| R::Departure(name.clone(), *departure)))
            .chain(self.accounts.iter().cloned().map(R::Account))
            .chain(self.unread().map(R::Unread))
            .chain(self.progress.map(R::Progress))
            .chain(self.token_names.0.iter().cloned().map(R::TokenName))
            .chain(self.revocations.iter().map(|(value, revocation)| R::Revocation(*value, revocation.clone())))
    }

    fn load_row(&mut self, row: ExposuresRow) {
        match row {
            ExposuresRow::Exposed(key, exposure) => self.set_exposure(key, Some(exposure), &mut Digest::disabled()),
            ExposuresRow::Revocation(value, revocation) => self.revocations.load(value, revocation),
            ExposuresRow::SignedOff(key, sign_off) => self.sign_offs.load(key, sign_off),
            ExposuresRow::Holder(key, access) => self.holders.load(key, access),
            ExposuresRow::Lineage(value, lineage) => self.set_lineage(value, Some(lineage), &mut Digest::disabled()),
            ExposuresRow::Departure(name, departure) => self.departures.load(name, departure),
            ExposuresRow::Account(key) => self.accounts.load(key),
            ExposuresRow::Unread(last) => self.unread.load(last),
            ExposuresRow::Progress(progress) => self.progress.load(progress),
            ExposuresRow::TokenName(row) => self.token_names.0.load(row),
        }
    }

    fn new_names<'a>(&self, _event: &'a ExposuresEvent) -> Vec<&'a str> {
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}

fn first_holder() -> Holder {
    Holder::Group(String::new())
}

fn value_range(secret: SecretId) -> RangeInclusive<ValueId> {
    ValueId { secret, fingerprint: [0; 16] }..=ValueId { secret, fingerprint: [u8::MAX; 16] }
}
