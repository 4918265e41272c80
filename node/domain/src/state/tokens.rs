//! The token store, indexed by hash, accessor, expiry, parent and principal.

use super::State;
use crate::ids::{Accessor, PrincipalName, Stamp, TokenHash};
use crate::limits;
use crate::record::{DigestBuilder, ManualRows};
use crate::rejection::Rejection;
use crate::token::Token;
use imbl::OrdSet;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// Tokens are in a hash map, because every request looks one up. `add_token` and `remove_token` make all changes to it.
const TOKENS: ManualRows = ManualRows { kind: 3 };

impl State {
    /// All live tokens, by accessor.
    pub fn tokens(&self) -> impl Iterator<Item = &Token> {
        self.accessors.values().filter_map(|hash| self.tokens.get(hash)).map(|token| &**token)
    }

    /// The live tokens of one principal, those of logins first.
    pub(crate) fn tokens_of<'a>(&'a self, principal: &PrincipalName) -> impl Iterator<Item = &'a Token> + use<'a> {
        let accessors = self.logins.get(principal).into_iter().chain(self.issued.get(principal)).flatten();
        accessors.filter_map(move |accessor| self.token_by_accessor(accessor))
    }

    /// Whether any stored token has this principal, or this alias of Vault's token mount.
    pub(crate) fn has_tokens(&self, principal: &PrincipalName) -> bool {
        self.tokens_of(principal).next().is_some()
            || (principal.as_str().starts_with("token/") && self.tokens_named(principal).next().is_some())
    }

    /// The token with this accessor.
    #[must_use]
    pub fn token_by_accessor(&self, accessor: &Accessor) -> Option<&Token> {
        self.tokens.get(self.accessors.get(accessor)?).map(|token| &**token)
    }

    /// The token that had this accessor at `at`, if it still exists. A caller can choose the ID of a revoked token again.
    pub(crate) fn token_since(&self, accessor: &Accessor, at: Stamp) -> Option<&Token> {
        self.token_by_accessor(accessor).filter(|token| token.created <= at)
    }

    /// The stored tokens that have expired by `now`, in order of expiry.
    pub fn expired_tokens(&self, now: Stamp) -> impl Iterator<Item = &Token> {
        let expired = self.token_expiries.iter().take_while(move |(expiry, _)| *expiry <= now);
        expired.filter_map(|(_, accessor)| self.token_by_accessor(accessor))
    }

    /// The token with this hash, valid or not.
    #[must_use]
    pub fn token(&self, credential: &TokenHash) -> Option<&Arc<Token>> {
        self.tokens.get(credential)
    }

    /// Authenticates a token that is presented from `address`.
    ///
    /// # Errors
    /// If it is unknown, expired, disabled or bound to other networks. The error is always the same, so that a thief does not
    /// learn where a stolen token would work.
    pub fn authenticate(
        &self,
        credential: Option<&TokenHash>,
        address: Option<IpAddr>,
        now: Stamp,
    ) -> Result<&Arc<Token>, Rejection> {
        let token = credential.and_then(|hash| self.tokens.get(hash)).ok_or(Rejection::NotAuthenticated)?;
        if token.is_usable(address, now) && !self.is_disabled_at(token, now) {
            Ok(token)
        } else {
            Err(Rejection::NotAuthenticated)
        }
    }

    /// Whether a token is neither expired nor disabled at `now`. Ignores network bindings.
    pub(crate) fn is_active_at(&self, token: &Token, now: Stamp) -> bool {
        token.is_valid_at(now) && !self.is_disabled_at(token, now)
    }

    /// Returns the token if it has just spent its last use. Work that belongs to that response is not a further use.
    pub(crate) fn just_spent_token(
        &self,
        credential: Option<&TokenHash>,
        address: Option<IpAddr>,
        now: Stamp,
    ) -> Option<&Arc<Token>> {
        let token = credential.and_then(|hash| self.tokens.get(hash));
        token.filter(|token| {
            let just_now = token.expires.is_some_and(|expiry| now < expiry.plus_ms(limits::LAST_USE_GRACE_MS));
            token.terms.uses_left == Some(0) && just_now && token.allows_address(address)
        })
    }

    /// The token and its ancestors, nearest first.
    pub fn lineage<'a>(&'a self, token: &'a Token) -> impl Iterator<Item = &'a Token> {
        std::iter::successors(Some(token), |token| self.token_by_accessor(token.terms.parent.as_ref()?))
    }

    /// The token's direct children.
    pub(crate) fn children<'a>(&'a self, accessor: &Accessor) -> impl Iterator<Item = &'a Token> + use<'a> {
        self.token_children.get(accessor).into_iter().flatten().filter_map(move |child| self.token_by_accessor(child))
    }

    /// The number of the token's direct children.
    #[must_use]
    pub fn children_count(&self, accessor: &Accessor) -> usize {
        self.token_children.get(accessor).map_or(0, OrdSet::len)
    }

    /// Whether the principal has at least `limit` unexpired login tokens at `now`.
    pub(crate) fn has_logins(&self, principal: &PrincipalName, limit: usize, now: Stamp) -> bool {
        // Every login calls this, so the tokens are scanned only if there are enough of them.
        let Some(accessors) = self.logins.get(principal).filter(|accessors| accessors.len() >= limit) else { return false };
        let is_valid = |accessor: &&Accessor| self.token_by_accessor(accessor).is_some_and(|token| token.is_valid_at(now));
        accessors.iter().filter(is_valid).count() >= limit
    }

    pub(super) fn has_hash_or_accessor_of(&self, token: &Token) -> bool {
        self.tokens.contains_key(&token.hash) || self.accessors.contains_key(&token.accessor)
    }

    /// Stores a token whose hash and accessor are both unused.
    pub(super) fn add_token(&mut self, token: Token) {
        TOKENS.add(&token, &mut self.digest);
        self.load_token(Arc::new(token));
    }

    /// Adds all tokens to a digest that is being recomputed.
    pub(super) fn add_token_rows(&self, digest: &mut DigestBuilder) {
        self.tokens.values().for_each(|token| digest.add(TOKENS.kind, token));
    }

    /// Inserts and indexes a token that the digest already includes.
    pub(super) fn load_token(&mut self, token: Arc<Token>) {
        self.accessors.insert(token.accessor, token.hash);
        self.token_expiries.extend(token.expires.map(|expiry| (expiry, token.accessor)));
        if let Some(parent) = token.terms.parent {
            self.token_children.entry(parent).or_default().insert(token.accessor);
        }
        let index = if token.login.is_auth_method() { &mut self.logins } else { &mut self.issued };
        index.entry(token.principal.clone()).or_default().insert(token.accessor);
        self.tokens.insert(token.hash, token);
    }

    /// Removes a token from the indexes and the digest. The caller must deal with its children.
    fn remove_token(&mut self, accessor: &Accessor) -> Option<Arc<Token>> {
        let token = self.tokens.remove(&self.accessors.remove(accessor)?)?;
        TOKENS.subtract(&token, &mut self.digest);
        if let Some(expiry) = token.expires {
            self.token_expiries.remove(&(expiry, token.accessor));
        }
        let index = if token.login.is_auth_method() { &mut self.logins } else { &mut self.issued };
        if let Some(accessors) = index.get_mut(&token.principal) {
            accessors.remove(accessor);
            if accessors.is_empty() {
                index.remove(&token.principal);
            }
        }
        if let Some(parent) = token.terms.parent
            && let Some(children) = self.token_children.get_mut(&parent)
        {
            children.remove(accessor);
            if children.is_empty() {
                self.token_children.remove(&parent);
            }
        }
        Some(token)
    }

    /// Revokes a token and all its descendants.
    pub(crate) fn revoke_token(&mut self, accessor: &Accessor) -> Result<(), &'static str> {
        if !self.accessors.contains_key(accessor) {
            return Err("its token does not exist");
        }
        let mut pending = vec![*accessor];
        while let Some(accessor) = pending.pop() {
            pending.extend(self.token_children.remove(&accessor).into_iter().flatten());
            self.remove_token(&accessor).ok_or("the family of its token is not whole")?;
            self.identity.remove_token_data(accessor, &mut self.digest)?;
        }
        Ok(())
    }

    /// Revokes a token and orphans its children. Their attributes record the principals that they derive from.
    pub(super) fn revoke_and_orphan(&mut self, accessor: &Accessor) -> Result<(), &'static str> {
        let token = self.token_by_accessor(accessor).ok_or("its token does not exist")?;
        let creators: BTreeSet<PrincipalName> = self.lineage_principals(token).into_iter().cloned().collect();
        for child in self.token_children.get(accessor).cloned().into_iter().flatten() {
            self.change_token(&child, |token| token.terms.parent = None)?;
            self.identity.record_creators(child, &creators, &mut self.digest);
        }
        self.revoke_token(accessor)
    }

    /// All principals named on a token and its ancestors: owners, creators, and those in their attributes.
    pub(crate) fn lineage_principals<'a>(&'a self, token: &'a Token) -> Vec<&'a PrincipalName> {
        let names = self.lineage(token).flat_map(|token| {
            let attributes = self.identity.token_attributes(&token.accessor);
            let extra = attributes.into_iter().flat_map(|attributes| attributes.holder.iter().chain(&attributes.makers));
            [&token.principal, &token.created_by].into_iter().chain(extra)
        });
        names.collect()
    }

    /// Revokes all login tokens of `principal`, with their descendants. A name that ends in `/` matches every principal below it.
    pub(super) fn revoke_logins(&mut self, principal: &PrincipalName) -> Result<(), &'static str> {
        let names =
            self.logins.range::<_, PrincipalName>(principal.clone()..).take_while(|(name, _)| matches_principal(name, principal));
        let accessors = names.flat_map(|(_, accessors)| accessors.iter().copied());
        // Login tokens have no parent, so revoking one never removes another.
        accessors.collect::<Vec<_>>().iter().try_for_each(|accessor| self.revoke_token(accessor))
    }

    /// Updates a token, its indexes and the digest.
    pub(super) fn change_token(&mut self, accessor: &Accessor, change: impl FnOnce(&mut Token)) -> Result<(), &'static str> {
        let old = self.remove_token(accessor).ok_or("its token does not exist")?;
        let mut token = Token::clone(&old);
        change(&mut token);
        self.add_token(token);
        Ok(())
    }

    /// Records one use of a token. The last use expires it.
    pub(super) fn use_token(&mut self, accessor: &Accessor, left: u32, now: Stamp) -> Result<(), &'static str> {
        if !self.accessors.contains_key(accessor) {
            // The request itself revoked the token.
            return Ok(());
        }
        self.change_token(accessor, |token| {
            token.terms.uses_left = Some(left);
            if left == 0 {
                token.expires = Some(now);
            }
        })
    }
}

fn matches_principal(name: &PrincipalName, principal: &PrincipalName) -> bool {
    name == principal || (principal.as_str().ends_with('/') && name.as_str().starts_with(principal.as_str()))
}
