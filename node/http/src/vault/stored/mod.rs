//! Readers of Vault settings in the forms in which earlier releases stored them.

pub(super) mod connections;
pub(super) mod lifetimes;
pub(super) mod unconfirmed_policies;
