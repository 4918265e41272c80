//! Keeps a restored cluster from reusing numbers that were assigned after the restore point: versions of secrets and transit
//! keys, and numbers of certificate revocation lists (CRLs).

use super::report::Loss;
use node_domain::areas::AreaEvent;
use node_domain::areas::pki::{PkiEvent, PkiItem, PkiSettings, PkiTarget};
use node_domain::areas::transit::TransitEvent;
use node_domain::decide::after_restore::is_vault_setting;
use node_domain::ids::{ClockTime, EnvironmentName, PkiName, SecretId, SecretPath};
use node_domain::operation::Operation;
use node_domain::recovery::{RecoveryEvent, ReservedVersions};
use node_domain::{Event, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The space for version reservations in the first log entry after a restore: about 70,000 paths of 30 bytes.
const BYTES_MAX: usize = raft::PAYLOAD_BYTES_MAX * 3 / 8;
/// Encoded bytes per path, besides its text.
const PATH_OVERHEAD_BYTES: usize = 14;
const PATHS_PER_RECORD: usize = 256;

/// The highest number assigned after the restore point, for each secret, transit key and CRL.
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
                let existing = restored.environment(environment).ok().and_then(|env| env.secret_by_id(*secret));
                self.note_secret(environment, to, *secret, written.max(existing.map(|secret| secret.newest)).unwrap_or(0));
            }
            Event::Area(AreaEvent::Transit(
                TransitEvent::Rotated { on: target, version } | TransitEvent::Imported { on: target, version, .. },
            )) => {
                let newest = self.transit_keys.entry((target.environment.clone(), target.key.clone())).or_default();
                *newest = version.number.max(*newest);
            }
            Event::Area(AreaEvent::Pki(PkiEvent::Changed { on: target, put, .. })) => {
                for item in put {
                    let PkiItem::Terms(settings) = item else { continue };
                    let (_, newest) =
                        self.crls.entry((target.environment.clone(), target.authority.clone())).or_insert((target.clone(), 0));
                    *newest = settings.crl_number.max(*newest);
                }
            }
            _ => {}
        }
    }

    fn note_secret(&mut self, environment: &EnvironmentName, path: &SecretPath, secret: SecretId, version: u64) {
        // Vault API settings are stored as secrets, but no client sees their version numbers.
        if !is_vault_setting(environment.as_str(), path.as_str()) {
            let entry = self.secrets.entry(environment.clone()).or_default().entry(path.clone()).or_insert((secret, 0));
            *entry = (secret, version.max(entry.1));
        }
    }

    /// Returns the events that make `state` skip the lost numbers, and counts the version reservations in `loss`.
    pub(super) fn reserve(self, state: &State, now: ClockTime, loss: &mut Loss) -> Vec<Event> {
        let mut events: Vec<Event> =
            self.crls.into_values().filter_map(|(target, number)| next_crl(state, target, number, now)).collect();
        let mut bytes = 0;
        let mut try_reserve = |path: &SecretPath| {
            bytes += path.as_str().len() + PATH_OVERHEAD_BYTES;
            *(if bytes <= BYTES_MAX { &mut loss.reserved } else { &mut loss.over_limit }) += 1;
            bytes <= BYTES_MAX
        };
        let reserved = |versions| Event::Recovery(RecoveryEvent::VersionsReserved(Box::new(versions)));
        for ((environment, name), newest) in self.transit_keys {
            if state.areas().transit.key(&environment, &name).is_some_and(|key| newest >= key.next_version())
                && try_reserve(&name)
            {
                events.push(reserved(ReservedVersions { environment, secrets: Vec::new(), transit_keys: vec![(name, newest)] }));
            }
        }
        for (environment, paths) in self.secrets {
            let Ok(env) = state.environment(&environment) else { continue };
            // A secret's id is a record number, so the new timeline may assign a lost secret's id to another secret.
            let existing_id = |id| env.secret_by_id(id).map_or(SecretId(0), |secret| secret.id);
            let lost = paths.into_iter().filter(|(path, (_, newest))| *newest >= env.next_version(path) && try_reserve(path));
            let lost: Vec<_> = lost.map(|(path, (id, newest))| (path, existing_id(id), newest)).collect();
            for secrets in lost.chunks(PATHS_PER_RECORD).map(<[_]>::to_vec) {
                events.push(reserved(ReservedVersions { environment: environment.clone(), secrets, transit_keys: Vec::new() }));
            }
        }
        events
    }
}

/// Returns the event that raises a certificate authority's CRL number above `newest`, or `None` if the authority does not
/// exist. Clients ignore a CRL unless its number is higher than that of the CRL they have cached.
fn next_crl(state: &State, target: PkiTarget, newest: u64, now: ClockTime) -> Option<Event> {
    let settings = state.areas().pki.authority(&target.environment, &target.authority)?.settings();
    let settings = PkiSettings { crl_number: newest.max(settings.crl_number) + 1, crl_begins: now.as_stamp(), ..settings };
    let target = PkiTarget { operation: Operation::VersionsReserved, ..target };
    let put = vec![PkiItem::Terms(Arc::new(settings))];
    Some(Event::Area(AreaEvent::Pki(PkiEvent::Changed { on: target, put, gone: Vec::new() })))
}
