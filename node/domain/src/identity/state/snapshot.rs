//! The identities in a snapshot.

use super::IdentityState;
use crate::identity::{
    CertRole, GroupsClaim, Issuer, Kept, Machine, SecretId, SecretIdTerms, TokenNote, User, Wrapped, WrappedOf,
};
use crate::record::Digest;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One piece of it in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum IdentityPiece {
    User(Arc<User>),
    Machine(Arc<Machine>),
    SecretId(Arc<SecretId>),
    Wrapped(Arc<Wrapped>),
    CertRole(Arc<CertRole>),
    Issuer(Arc<Issuer>),
    /// Comes after what is wrapped.
    WrappedOf(Arc<WrappedOf>),
    /// Comes after the secret ids.
    SecretIdTerms(Arc<SecretIdTerms>),
    Kept(Arc<Kept>),
    Note(Arc<TokenNote>),
    GroupsClaim(Arc<GroupsClaim>),
}

impl IdentityState {
    /// All pieces, lazily.
    pub(crate) fn pieces(&self) -> impl Iterator<Item = IdentityPiece> + '_ {
        let users = self.users.values().cloned().map(IdentityPiece::User);
        users
            .chain(self.machines.values().cloned().map(IdentityPiece::Machine))
            .chain(self.secret_ids.values().cloned().map(IdentityPiece::SecretId))
            .chain(self.wrapped.values().cloned().map(IdentityPiece::Wrapped))
            .chain(self.wrapped_of.values().cloned().map(IdentityPiece::WrappedOf))
            .chain(self.cert_roles.values().cloned().map(IdentityPiece::CertRole))
            .chain(self.issuers.values().cloned().map(IdentityPiece::Issuer))
            .chain(self.secret_id_terms.values().cloned().map(IdentityPiece::SecretIdTerms))
            .chain(self.cubbyholes.all().cloned().map(IdentityPiece::Kept))
            .chain(self.notes.values().cloned().map(IdentityPiece::Note))
            .chain(self.groups_claims.values().cloned().map(IdentityPiece::GroupsClaim))
    }

    /// Takes in one piece of a snapshot.
    pub(crate) fn take(&mut self, piece: IdentityPiece) {
        match piece {
            IdentityPiece::User(user) => self.users.take(user.name.clone(), user),
            IdentityPiece::Machine(machine) => {
                self.role_ids.insert(machine.role_id, machine.name.clone());
                self.machines.take(machine.name.clone(), machine);
            }
            IdentityPiece::SecretId(secret) => {
                self.index_secret_id(&secret);
                self.secret_ids.take(secret.hash, secret);
            }
            IdentityPiece::Wrapped(wrapped) => {
                self.index_wrapped(&wrapped);
                self.wrapped.take(wrapped.hash, wrapped);
            }
            IdentityPiece::WrappedOf(of) => self.wrapped_of.take(of.hash, of),
            IdentityPiece::CertRole(role) => self.cert_roles.take(role.name.clone(), role),
            IdentityPiece::Issuer(issuer) => self.issuers.take(issuer.name.clone(), issuer),
            IdentityPiece::SecretIdTerms(terms) => self.secret_id_terms.take(terms.hash, terms),
            IdentityPiece::Kept(kept) => self.cubbyholes.take(kept),
            IdentityPiece::Note(note) => self.notes.take(note.token, note),
            IdentityPiece::GroupsClaim(row) => self.groups_claims.take(row.issuer.clone(), row),
        }
    }

    /// Adds all rows to a digest that is computed anew.
    pub(crate) fn add_rows(&self, digest: &mut Digest) {
        self.users.add_rows(digest);
        self.machines.add_rows(digest);
        self.secret_ids.add_rows(digest);
        self.wrapped.add_rows(digest);
        self.wrapped_of.add_rows(digest);
        self.cert_roles.add_rows(digest);
        self.issuers.add_rows(digest);
        self.secret_id_terms.add_rows(digest);
        self.cubbyholes.add_rows(digest);
        self.notes.add_rows(digest);
        self.groups_claims.add_rows(digest);
    }
}
