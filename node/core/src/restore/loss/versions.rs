//! Reserves the numbers that were given out after the restore point: of secrets, transit keys and certificate revocation lists (CRLs).

use super::report::Loss;
use node_domain::areas::AreaEvent;
use node_domain::areas::pki::{PkiEvent, PkiItem, PkiTarget, PkiTerms};
use node_domain::areas::transit::TransitEvent;
use node_domain::decide::after_restore::is_vault_setting;
use node_domain::ids::{ClockTime, EnvironmentName, PkiName, SecretId, SecretPath};
use node_domain::operation::Operation;
use node_domain::recovery::{RecoveryEvent, ReservedVersions};
use node_domain::{Event, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The share of the first log entry: about 70,000 paths of 30 bytes.
const BYTES_MAX: usize = raft::PAYLOAD_BYTES_MAX * 3 / 8;
/// What a path takes there besides its text.
const PATH_OVERHEAD_BYTES: usize = 14;
const PATHS_PER_RECORD: usize = 256;

/// The highest numbers seen.
#[derive(Default)]
pub(super) struct Versions {
    secrets: BTreeMap<EnvironmentName, BTreeMap<SecretPath, (SecretId, u64)>>,
    transit_keys: BTreeMap<(EnvironmentName, SecretPath), u32>,
    crls: BTreeMap<(EnvironmentName, PkiName), (PkiTarget, u64)>,
}

impl Versions {
    pub(super) fn note(&mut self, restored: &State, event: &Event) {
        match event {
            Event::SecretVersionAdded { environment, path, secret, version, .. } => {
                self.note_secret(environment, path, *secret, *version)
            }
            Event::SecretRenamed { environment, from, to, secret } => {
                let written = self.secrets.get(environment).and_then(|paths| paths.get(from)).map(|(_, newest)| *newest);
                let kept = restored.environment(environment).ok().and_then(|home| home.secret_by_id(*secret));
                self.note_secret(environment, to, *secret, written.max(kept.map(|secret| secret.newest)).unwrap_or(0));
            }
            Event::Area(AreaEvent::Transit(
                TransitEvent::Rotated { on, version } | TransitEvent::Imported { on, version, .. },
            )) => {
                let newest = self.transit_keys.entry((on.environment.clone(), on.key.clone())).or_default();
                *newest = version.number.max(*newest);
            }
            Event::Area(AreaEvent::Pki(PkiEvent::Changed { on, put, .. })) => {
                for item in put {
                    let PkiItem::Terms(terms) = item else { continue };
                    let (_, newest) = self.crls.entry((on.environment.clone(), on.authority.clone())).or_insert((on.clone(), 0));
                    *newest = terms.crl_number.max(*newest);
                }
            }
            _ => {}
        }
    }

    fn note_secret(&mut self, environment: &EnvironmentName, path: &SecretPath, secret: SecretId, version: u64) {
        // No client sees the versions of these.
        if !is_vault_setting(environment.as_str(), path.as_str()) {
            let known = self.secrets.entry(environment.clone()).or_default().entry(path.clone()).or_insert((secret, 0));
            *known = (secret, version.max(known.1));
        }
    }

    /// The events that make `state` skip these numbers.
    pub(super) fn reserve(self, state: &State, now: ClockTime, loss: &mut Loss) -> Vec<Event> {
        let mut events: Vec<Event> =
            self.crls.into_values().filter_map(|(on, number)| next_crl(state, on, number, now)).collect();
        let mut bytes = 0;
        let mut has_room = |path: &SecretPath| {
            bytes += path.as_str().len() + PATH_OVERHEAD_BYTES;
            *(if bytes <= BYTES_MAX { &mut loss.reserved } else { &mut loss.over_limit }) += 1;
            bytes <= BYTES_MAX
        };
        let reserved = |versions| Event::Recovery(RecoveryEvent::VersionsReserved(Box::new(versions)));
        for ((environment, name), newest) in self.transit_keys {
            if state.areas().transit.key(&environment, &name).is_some_and(|key| newest >= key.next_version()) && has_room(&name) {
                events.push(reserved(ReservedVersions { environment, secrets: Vec::new(), transit_keys: vec![(name, newest)] }));
            }
        }
        for (environment, paths) in self.secrets {
            let Ok(home) = state.environment(&environment) else { continue };
            // An id is a record number, so the new timeline may give that of a lost secret to another one.
            let known = |id| home.secret_by_id(id).map_or(SecretId(0), |secret| secret.id);
            let lost = paths.into_iter().filter(|(path, (_, newest))| *newest >= home.next_version(path) && has_room(path));
            let lost: Vec<_> = lost.map(|(path, (id, newest))| (path, known(id), newest)).collect();
            for secrets in lost.chunks(PATHS_PER_RECORD).map(<[_]>::to_vec) {
                events.push(reserved(ReservedVersions { environment: environment.clone(), secrets, transit_keys: Vec::new() }));
            }
        }
        events
    }
}

/// Relying parties ignore a CRL whose number is not above that of their cached one.
fn next_crl(state: &State, on: PkiTarget, newest: u64, now: ClockTime) -> Option<Event> {
    let terms = state.areas().pki.authority(&on.environment, &on.authority)?.terms();
    let terms = PkiTerms { crl_number: newest.max(terms.crl_number) + 1, crl_begins: now.as_stamp(), ..terms };
    let (on, put) = (PkiTarget { operation: Operation::VersionsReserved, ..on }, vec![PkiItem::Terms(Arc::new(terms))]);
    Some(Event::Area(AreaEvent::Pki(PkiEvent::Changed { on, put, gone: Vec::new() })))
}
