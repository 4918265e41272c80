//! The stored rows. `state/exposures` folds the events that refer to secrets, and answers what is open.

use super::{
    Access, Exposure, ExposureCause, ExposuresCommand, ExposuresEvent, ExposuresUpkeep, HOLDERS_MAX, Holder, Lineage, SignOff,
    TokenName, TokenNames, ValueId, VersionId,
};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, Stamp};
use crate::record::{At, Digest};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A value with this many holders names no further person.
const NAMED_PEOPLE: usize = 1_024;
/// The same for other principals, such as the subjects of CI jobs. They also get only half of `HOLDERS_MAX`.
const NAMED_PROGRAMS: usize = 128;

/// Rows about a value stay while a version has it, and afterwards until the leader needs the room.
#[derive(Clone, Debug, Default)]
pub struct Exposures {
    exposed: OrdMap<(ValueId, ExposureCause), Exposure>,
    sign_offs: OrdMap<(ValueId, ExposureCause), SignOff>,
    holders: OrdMap<(ValueId, Holder), Access>,
    lineages: OrdMap<ValueId, Lineage>,
    /// Invariant: follows from `lineages`. Each value at its origin, with a secret that has had it.
    copies: OrdSet<(ValueId, SecretId)>,
    departures: OrdMap<PrincipalName, Departure>,
    accounts: OrdSet<(PrincipalName, PrincipalName)>,
    unread: OrdSet<Revision>,
    progress: Progress,
    /// What a token reads is known to its creator, whatever name it has.
    pub token_names: TokenNames,
}

/// A leaver whose exposures are not all recorded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// The record by which they left.
    pub record: Revision,
    /// Only records from before the upgrade remain.
    pub is_searched: bool,
}

/// How much of the audit log is summarized in the rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The last summarized record.
    pub through: Revision,
    /// Leaks and copies up to this record are known only from the audit log. 0 if there can be none.
    pub upgraded: Revision,
    /// The time of that record.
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
    /// An account, and a leaver who cannot use it.
    Account((PrincipalName, PrincipalName)),
    /// The last record of an archived segment that could not be read.
    Unread(Revision),
    Progress(Progress),
    TokenName(TokenName),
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
        self.progress
    }

    /// The last records of the archived segments that could not be read.
    pub fn unread(&self) -> impl Iterator<Item = Revision> + '_ {
        self.unread.iter().copied()
    }

    /// Whether records from before the upgrade have yet to be summarized.
    #[must_use]
    pub fn has_backlog(&self) -> bool {
        self.progress.through < self.progress.upgraded || !self.unread.is_empty()
    }

    /// The leavers for whom the audit log has yet to be searched, each with the record by which they left.
    pub fn pending(&self) -> impl Iterator<Item = (&PrincipalName, Revision)> {
        self.departures.iter().filter(|(_, left)| !left.is_searched).map(|(name, left)| (name, left.record))
    }

    /// What these principals know according to the summarized records. It looks at all holders.
    pub fn held_by(&self, principals: &BTreeSet<PrincipalName>) -> Vec<(ValueId, Access)> {
        let wanted: BTreeSet<_> =
            principals.iter().flat_map(|name| [Holder::Named(name.clone()), Holder::group_of(name)]).collect();
        let theirs = self.holders.iter().filter(|((_, holder), _)| wanted.contains(holder));
        theirs.map(|((value, _), access)| (*value, *access)).collect()
    }

    /// Whether the summarized records name this principal. It looks at all holders.
    #[must_use]
    pub fn names(&self, principal: &PrincipalName) -> bool {
        self.holders.keys().any(|(_, holder)| matches!(holder, Holder::Named(name) if name == principal))
    }

    /// The value itself, and the same value in each secret that it was copied to or from.
    #[must_use]
    pub fn copies_of(&self, value: ValueId) -> Vec<ValueId> {
        let Some(lineage) = self.lineages.get(&value) else { return vec![value] };
        let origin = ValueId { secret: lineage.origin, ..value };
        let copies = self.copies.range((origin, SecretId(0))..=(origin, SecretId(u64::MAX)));
        copies.map(|(_, secret)| ValueId { secret: *secret, ..value }).collect()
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
        holders.into_iter().any(|holder| self.holders.get(&(value, holder)).is_some_and(|known| *known <= access))
    }

    /// The values that a version which is no longer kept may have had.
    pub(crate) fn spanning(&self, VersionId { secret, number }: VersionId) -> Vec<ValueId> {
        let own = self.lineages.range(ValueId { secret, fingerprint: [0; 16] }..=ValueId { secret, fingerprint: [u8::MAX; 16] });
        own.filter(|(_, lineage)| (lineage.first..=lineage.last).contains(&number)).map(|(value, _)| *value).collect()
    }

    /// The values that have rows, of the secrets from `first` to `last`.
    pub(crate) fn values(&self, first: SecretId, last: SecretId) -> BTreeSet<ValueId> {
        let (start, fits) = (ValueId { secret: first, fingerprint: [0; 16] }, |value: &ValueId| value.secret <= last);
        let exposed = self.exposed.range((start, ExposureCause::Leak)..).map(|(key, _)| key.0).take_while(fits);
        let signed = self.sign_offs.range((start, ExposureCause::Leak)..).map(|(key, _)| key.0).take_while(fits);
        let held = self.holders.range((start, first_holder())..).map(|(key, _)| key.0).take_while(fits);
        let linked = self.lineages.range(start..).map(|(value, _)| *value).take_while(fits);
        exposed.chain(signed).chain(held).chain(linked).collect()
    }
}

impl Exposures {
    /// If it is known already, its earlier sign-offs no longer apply.
    pub(crate) fn open(&mut self, key: (ValueId, ExposureCause), access: Access, at: &At<'_>, digest: &mut Digest) {
        let (access, since) = self.exposed.get(&key).map_or((access, at.stamp), |known| (known.access, known.since));
        let exposure = Exposure { access, since, record: at.seq };
        set(&mut self.exposed, key, Some(exposure), ExposuresRow::Exposed, digest);
    }

    /// Removes the exposures that this cause has opened since then.
    pub(crate) fn withdraw(&mut self, cause: &ExposureCause, since: Stamp, digest: &mut Digest) {
        let opened = self.exposed.iter().filter(|(key, exposure)| key.1 == *cause && exposure.since >= since);
        for key in opened.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            set(&mut self.exposed, key, None, ExposuresRow::Exposed, digest);
        }
    }

    pub(crate) fn set_sign_off(&mut self, key: (ValueId, ExposureCause), sign_off: SignOff, digest: &mut Digest) {
        set(&mut self.sign_offs, key, Some(sign_off), ExposuresRow::SignedOff, digest);
    }

    pub(crate) fn set_departure(&mut self, principal: &PrincipalName, departure: Option<Departure>, digest: &mut Digest) {
        set(&mut self.departures, principal.clone(), departure, ExposuresRow::Departure, digest);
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
        let (in_all, of_value) = if is_person { (HOLDERS_MAX, NAMED_PEOPLE) } else { (HOLDERS_MAX / 2, NAMED_PROGRAMS) };
        let has_room = self.holders.len() < in_all && rows_of(&self.holders, value, first_holder()).count() < of_value;
        let holder = if has_room { Holder::Named(name.clone()) } else { Holder::group_of(name) };
        set(&mut self.holders, (value, holder), Some(access), ExposuresRow::Holder, digest);
    }

    /// Records that two versions, each given by its value and number, have the same value.
    pub(crate) fn link(&mut self, from: (ValueId, u64), to: (ValueId, u64), digest: &mut Digest) {
        let origin = self.lineages.get(&from.0).map_or(from.0.secret, |known| known.origin);
        if self.lineages.get(&to.0).is_some_and(|known| known.origin != origin) {
            for copy in self.copies_of(to.0) {
                let merged = self.lineages.get(&copy).map(|known| Lineage { origin, ..*known });
                self.set_lineage(copy, merged, digest);
            }
        }
        for (value, number) in [from, to] {
            let (first, last) = self.lineages.get(&value).map_or((number, number), |known| (known.first, known.last));
            self.set_lineage(value, Some(Lineage { origin, first: first.min(number), last: last.max(number) }), digest);
        }
    }

    pub(crate) fn forget(&mut self, value: ValueId, digest: &mut Digest) {
        clear(&mut self.exposed, (value, ExposureCause::Leak), ExposuresRow::Exposed, digest);
        clear(&mut self.sign_offs, (value, ExposureCause::Leak), ExposuresRow::SignedOff, digest);
        clear(&mut self.holders, (value, first_holder()), ExposuresRow::Holder, digest);
        self.set_lineage(value, None, digest);
    }

    /// Withdraws the sign-offs of an account: for one leaver, or for all.
    pub(crate) fn reopen_account(&mut self, account: &PrincipalName, leaver: Option<&PrincipalName>, digest: &mut Digest) {
        let signed = self.accounts.iter().filter(|(own, by)| own == account && leaver.is_none_or(|leaver| leaver == by));
        for key in signed.cloned().collect::<Vec<_>>() {
            mark(&mut self.accounts, key, false, ExposuresRow::Account, digest);
        }
    }

    pub(crate) fn set_progress(&mut self, progress: Progress, digest: &mut Digest) {
        if let Some(old) = self.progress_row() {
            digest.subtract(Self::ROWS, &old);
        }
        self.progress = progress;
        if let Some(new) = self.progress_row() {
            digest.add(Self::ROWS, &new);
        }
    }

    fn progress_row(&self) -> Option<ExposuresRow> {
        (self.progress != Progress::default()).then_some(ExposuresRow::Progress(self.progress))
    }

    fn set_lineage(&mut self, value: ValueId, lineage: Option<Lineage>, digest: &mut Digest) {
        let entry = |lineage: Lineage| (ValueId { secret: lineage.origin, ..value }, value.secret);
        let (old, new) = (self.lineages.get(&value).copied().map(entry), lineage.map(entry));
        if old != new {
            if let Some(old) = old {
                self.copies.remove(&old);
            }
            self.copies.extend(new);
        }
        set(&mut self.lineages, value, lineage, ExposuresRow::Lineage, digest);
    }

    fn advance(&mut self, through: Revision, is_unread: bool, digest: &mut Digest) {
        mark(&mut self.unread, through, is_unread, ExposuresRow::Unread, digest);
        self.set_progress(Progress { through: through.max(self.progress.through), ..self.progress }, digest);
        if !self.has_backlog() {
            let searched = self.departures.iter().filter(|(_, left)| left.is_searched).map(|(name, left)| (name.clone(), *left));
            for (name, left) in searched.collect::<Vec<_>>() {
                // The first search could not follow their tokens into the archive.
                let has_tokens = !self.token_names.of(&name).is_empty();
                self.set_departure(&name, has_tokens.then_some(Departure { is_searched: false, ..left }), digest);
            }
        }
    }
}

impl Area for Exposures {
    type Command = ExposuresCommand;
    type Upkeep = ExposuresUpkeep;
    type Event = ExposuresEvent;
    type Row = ExposuresRow;

    const ROWS: u8 = 245;

    fn fold(&mut self, event: &ExposuresEvent, _at: &At<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        use ExposuresEvent as E;
        match event {
            E::AccountSignedOff { account, leavers, .. } => {
                for leaver in leavers {
                    mark(&mut self.accounts, (account.clone(), leaver.clone()), true, ExposuresRow::Account, digest);
                }
            }
            E::Searched { leaver } => {
                let waiting = self.departure(leaver).filter(|_| self.has_backlog());
                self.set_departure(leaver, waiting.map(|left| Departure { is_searched: true, ..left }), digest);
            }
            E::Advanced { through, is_unread } => self.advance(*through, *is_unread, digest),
            // These refer to secrets: `State::fold_exposures`.
            E::Opened { .. } | E::SignedOff { .. } | E::Noted { .. } | E::Pruned { .. } => {}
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
            .chain(self.departures.iter().map(|(name, left)| R::Departure(name.clone(), *left)))
            .chain(self.accounts.iter().cloned().map(R::Account))
            .chain(self.unread().map(R::Unread))
            .chain(self.progress_row())
            .chain(self.token_names.0.iter().cloned().map(R::TokenName))
    }

    fn take(&mut self, row: ExposuresRow) {
        match row {
            ExposuresRow::Exposed(key, exposure) => self.exposed.extend([(key, exposure)]),
            ExposuresRow::SignedOff(key, sign_off) => self.sign_offs.extend([(key, sign_off)]),
            ExposuresRow::Holder(key, access) => self.holders.extend([(key, access)]),
            ExposuresRow::Lineage(value, lineage) => self.set_lineage(value, Some(lineage), &mut Digest::idle()),
            ExposuresRow::Departure(name, left) => self.departures.extend([(name, left)]),
            ExposuresRow::Account(key) => self.accounts.extend([key]),
            ExposuresRow::Unread(last) => self.unread.extend([last]),
            ExposuresRow::Progress(progress) => self.progress = progress,
            ExposuresRow::TokenName(row) => self.token_names.0.extend([row]),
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

/// The entries of one value. `least` is the smallest second half that a key can have.
fn rows_of<K: Ord + Clone, V: Clone>(map: &OrdMap<(ValueId, K), V>, value: ValueId, least: K) -> impl Iterator<Item = (&K, &V)> {
    map.range((value, least)..).take_while(move |(key, _)| key.0 == value).map(|(key, entry)| (&key.1, entry))
}

fn clear<K: Ord + Clone, V: Clone + PartialEq>(
    map: &mut OrdMap<(ValueId, K), V>,
    (value, least): (ValueId, K),
    row: fn((ValueId, K), V) -> ExposuresRow,
    digest: &mut Digest,
) {
    let keys: Vec<K> = rows_of(map, value, least).map(|(key, _)| key.clone()).collect();
    for key in keys {
        set(map, (value, key), None, row, digest);
    }
}

fn set<K: Ord + Clone, V: Clone + PartialEq>(
    map: &mut OrdMap<K, V>,
    key: K,
    new: Option<V>,
    row: fn(K, V) -> ExposuresRow,
    digest: &mut Digest,
) {
    if map.get(&key) == new.as_ref() {
        return;
    }
    let old = match new {
        Some(new) => {
            digest.add(Exposures::ROWS, &row(key.clone(), new.clone()));
            map.insert(key.clone(), new)
        }
        None => map.remove(&key),
    };
    if let Some(old) = old {
        digest.subtract(Exposures::ROWS, &row(key, old));
    }
}

fn mark<K: Ord + Clone>(members: &mut OrdSet<K>, key: K, is_member: bool, row: fn(K) -> ExposuresRow, digest: &mut Digest) {
    if members.remove(&key).is_some() {
        digest.subtract(Exposures::ROWS, &row(key.clone()));
    }
    if is_member {
        digest.add(Exposures::ROWS, &row(key.clone()));
        members.insert(key);
    }
}
