//! Import of keys, which their owners wrap with a key of the cluster.

use super::keys::terms;
use super::{OfKey, TransitService, opened};
use crate::api::convert;
use crate::api::write::sealing;
use crate::request::{Call, Caller, Reply, ServiceContext};
use crate::transit::{Material, Opened, halves, sealed};
use node_domain::Rejection;
use node_domain::areas::transit::{Brought, Deed, KeyKind, KeyVersion, Terms, TransitCommand, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::state::EnvironmentAbout;
use proto::v1;
use std::sync::Arc;

/// A key to import, with what its owner says of it.
pub struct Bringing {
    /// The name of the cluster's key that it is wrapped with.
    pub wrapping: String,
    pub material: Material,
    /// Whether the cluster may rotate the key, which adds versions that were not imported.
    pub may_rotate: bool,
}

/// Which version is imported: its environment, the terms of its key, and its number.
struct Place<'a> {
    environment: &'a EnvironmentName,
    home: &'a Arc<EnvironmentAbout>,
    terms: &'a Terms,
    number: u32,
    /// The newest version, where it lacks its secret half and nobody has said which version is meant.
    half: Option<&'a KeyVersion>,
}

/// The number of a version with this public half: that of the `half` to which it belongs, or else the `next` one.
fn number_of(public: &[u8], half: Option<&KeyVersion>, next: u32) -> u32 {
    half.filter(|half| half.public == public).map_or(next, |half| half.number)
}

impl TransitService {
    pub async fn import(&self, call: Call<v1::CreateTransitKeyRequest>, bringing: Bringing) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitRestore);
        let command = self.whole(&caller, &message, bringing).await;
        self.changed(&caller, &message, command).await
    }

    /// Adds a version to an imported key, or the secret half of a version that was imported with its public half only. `number`
    /// names that version. 0 means the newest version if it lacks this secret half, and a new one otherwise.
    pub async fn import_version(
        &self,
        call: Call<v1::TransitKeyRequest>,
        bringing: Bringing,
        number: u32,
    ) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitRestore);
        let command = self.one_version(&caller, &message, bringing, number).await;
        self.changed(&caller, &message, command).await
    }

    async fn whole(
        &self,
        caller: &Caller,
        message: &v1::CreateTransitKeyRequest,
        bringing: Bringing,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.named()?;
        let home = self.may(caller, &environment, &key, Deed::Import).await?;
        let public_only = if is_public(&bringing) { vec![1] } else { Vec::new() };
        let (brought, mut terms) = (Brought { may_rotate: bringing.may_rotate, public_only }, terms(message)?);
        let place = Place { environment: &environment, home: &home, terms: &terms, number: 1, half: None };
        let (version, size_bytes) = self.version(place, bringing).await?;
        terms.size_bytes = if terms.kind == KeyKind::Hmac { size_bytes } else { 0 };
        Ok(TransitCommand::Import { environment, key, terms, version: Box::new(version), brought })
    }

    async fn one_version(
        &self,
        caller: &Caller,
        message: &v1::TransitKeyRequest,
        bringing: Bringing,
        number: u32,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.named()?;
        let home = self.may(caller, &environment, &key, Deed::ImportVersion).await?;
        let view = self.0.catch_up(caller).await;
        let known = view.state.areas().transit.key(&environment, &key);
        let known = known.ok_or_else(|| Rejection::not_found("key", format!("{key} in {environment}")))?;
        let is_public = is_public(&bringing);
        let lacks_secret = known.brought.as_ref().is_some_and(|brought| brought.public_only.contains(&known.newest()));
        let newest = known.versions.get(&known.newest()).map(Arc::as_ref);
        let half = newest.filter(|_| number == 0 && lacks_secret && !is_public);
        let number = if number == 0 { known.next_version() } else { number };
        let place = Place { environment: &environment, home: &home, terms: &known.terms, number, half };
        let (version, _) = self.version(place, bringing).await?;
        Ok(TransitCommand::ImportVersion { environment, key, version: Box::new(version), is_public })
    }

    /// The imported version as the state keeps it, and the length of its secret key in bytes.
    async fn version(&self, place: Place<'_>, bringing: Bringing) -> Result<(KeyVersion, u32), Rejection> {
        let Place { environment, home, terms, number, half } = place;
        let wrapping = self.wrapping(environment, &convert::path(&bringing.wrapping)?);
        let (door, about, of, material) = (self.0.clone(), home.clone(), terms.clone(), bringing.material);
        let work = move || {
            let wrapping = wrapping.map(|key| newest(&door, &about, &key)).transpose()?;
            halves(wrapping.as_ref(), &material, &of, door.sealing.entropy()).map_err(Rejection::Invalid)
        };
        let worked = raft::offload(work).await.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (secret, public) = worked?;
        let size = u32::try_from(crate::transit::single_bytes(&secret)).unwrap_or(u32::MAX);
        let number = number_of(&public, half, number);
        let version = sealed(&self.0.sealing, home, number, secret.expose(), public).map_err(sealing)?;
        Ok((version, size))
    }

    fn wrapping(&self, environment: &EnvironmentName, name: &SecretPath) -> Option<Arc<TransitKey>> {
        self.0.view().state.areas().transit.key(environment, name).cloned()
    }
}

fn is_public(bringing: &Bringing) -> bool {
    matches!(bringing.material, Material::Public(_))
}

/// The newest version of a key, with its secret half.
fn newest(door: &ServiceContext, home: &EnvironmentAbout, key: &TransitKey) -> Result<Opened, Rejection> {
    let newest = key.versions.get_max().map(|(_, version)| version.clone());
    let version = newest.ok_or_else(|| Rejection::NodeFault("a key has no version".to_owned()))?;
    opened(&door.sealing, home, key.terms.clone(), version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::Stamp;
    use node_domain::sealed::{Payload, Sealed};

    #[test]
    fn a_secret_half_belongs_to_the_version_that_lacks_it_or_is_a_new_one() {
        let payload = Payload { wrapped_key: vec![1].into(), ciphertext: vec![2].into() };
        let sealed = Sealed::new(1, [0; 16], 1, false, payload);
        let half = KeyVersion { number: 2, created: Stamp(0), public: vec![7].into(), sealed };
        assert_eq!(number_of(&[7], Some(&half), 3), 2);
        assert_eq!((number_of(&[8], Some(&half), 3), number_of(&[7], None, 3)), (3, 3));
    }
}
