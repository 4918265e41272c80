//! Capabilities, and sets of them.

use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// What a rule can allow or deny.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
#[repr(u32)]
pub enum Capability {
    Read = 1 << 0,
    Create = 1 << 1,
    Update = 1 << 2,
    List = 1 << 3,
    Metadata = 1 << 4,
    Delete = 1 << 5,
    Destroy = 1 << 6,
    Tokens = 1 << 7,
    Policies = 1 << 8,
    Environments = 1 << 9,
    Audit = 1 << 10,
    Cluster = 1 << 11,
    /// Take part in promotions between environments.
    Promote = 1 << 12,
    /// Approve another person's request.
    Approve = 1 << 13,
    /// Keys and seals: rotation, sealing an environment.
    Keys = 1 << 14,
    /// Users, machine roles, certificates, token issuers.
    Identities = 1 << 15,
    /// Alerts and their sinks.
    Alerts = 1 << 16,
    /// Value rules, limits and environment settings.
    Governance = 1 << 17,
    /// Search text for stored values, without reading them.
    Scan = 1 << 18,
    /// Make requests through a credential proxy, without seeing its key.
    Use = 1 << 19,
}

impl Capability {
    /// Every capability with its name.
    pub const ALL: [(Capability, &'static str); 20] = [
        (Capability::Read, "read"),
        (Capability::Create, "create"),
        (Capability::Update, "update"),
        (Capability::List, "list"),
        (Capability::Metadata, "metadata"),
        (Capability::Delete, "delete"),
        (Capability::Destroy, "destroy"),
        (Capability::Tokens, "tokens"),
        (Capability::Policies, "policies"),
        (Capability::Environments, "environments"),
        (Capability::Audit, "audit"),
        (Capability::Cluster, "cluster"),
        (Capability::Promote, "promote"),
        (Capability::Approve, "approve"),
        (Capability::Keys, "keys"),
        (Capability::Identities, "identities"),
        (Capability::Alerts, "alerts"),
        (Capability::Governance, "governance"),
        (Capability::Scan, "scan"),
        (Capability::Use, "use"),
    ];

    /// Parses a capability name.
    ///
    /// # Errors
    /// If it is unknown. The error lists the valid names.
    pub fn parse(word: &str) -> Result<Capability, Rejection> {
        let found = Capability::ALL.iter().find(|(_, known)| *known == word);
        found.map(|(capability, _)| *capability).ok_or_else(|| {
            let known: Vec<_> = Capability::ALL.iter().map(|(_, word)| *word).collect();
            let given: String = word.chars().take(limits::QUOTE_BYTES_MAX / 4).collect();
            let hint = if word == "write" { " (write is create and update)" } else { "" };
            Rejection::invalid(format!("unknown capability {given:?}{hint}: use {}", known.join(", ")))
        })
    }

    /// A static slice that contains only this capability.
    pub(crate) fn singleton(self) -> &'static [Capability] {
        let at = Capability::LIST.iter().position(|known| *known == self);
        at.map_or(&[], |at| &Capability::LIST[at..=at])
    }

    const LIST: [Capability; 20] = {
        let mut list = [Capability::Read; 20];
        let mut at = 0;
        while at < list.len() {
            list[at] = Capability::ALL[at].0;
            at += 1;
        }
        list
    };

    /// Its user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        Capability::ALL.iter().find(|(capability, _)| *capability == self).map_or("", |(_, word)| word)
    }
}

/// A set of capabilities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capabilities(u32);

impl Capabilities {
    /// Every capability, as the root policy stores it. These bits are in the digest of the state and cannot change, so a rule with all of them
    /// also covers the capabilities that were added later.
    pub const EVERY: Capabilities = Capabilities((1 << 18) - 1);

    /// Parses a list of capability names.
    ///
    /// # Errors
    /// If the list is empty, or a name is unknown.
    pub fn parse<'a>(words: impl IntoIterator<Item = &'a str>) -> Result<Capabilities, Rejection> {
        let mut set = 0;
        for word in words {
            set |= Capability::parse(word)? as u32;
        }
        if set == 0 { Err(Rejection::invalid("a rule needs at least one capability")) } else { Ok(Capabilities(set)) }
    }

    /// What a rule with this set covers: see [`Capabilities::EVERY`].
    #[must_use]
    pub fn effective(self) -> Capabilities {
        if self.covers(Capabilities::EVERY) {
            Capabilities(self.0 | Capability::Scan as u32 | Capability::Use as u32)
        } else {
            self
        }
    }

    /// Whether `capability` is in the set.
    #[must_use]
    pub fn has(self, capability: Capability) -> bool {
        self.0 & capability as u32 != 0
    }

    /// Whether every capability of `other` is in the set.
    #[must_use]
    pub fn covers(self, other: Capabilities) -> bool {
        self.0 & other.0 == other.0
    }

    /// Whether some capability is in both sets.
    #[must_use]
    pub fn intersects(self, other: Capabilities) -> bool {
        self.0 & other.0 != 0
    }

    /// The union of both sets.
    #[must_use]
    pub fn union(self, other: Capabilities) -> Capabilities {
        Capabilities(self.0 | other.0)
    }

    /// What is in this set and not in `other`.
    #[must_use]
    pub fn without(self, other: Capabilities) -> Capabilities {
        Capabilities(self.0 & !other.0)
    }

    /// The names of the capabilities in the set, in a fixed order.
    pub fn words(self) -> impl Iterator<Item = &'static str> {
        Capability::ALL.into_iter().filter(move |(capability, _)| self.has(*capability)).map(|(_, word)| word)
    }
}

impl From<Capability> for Capabilities {
    fn from(capability: Capability) -> Capabilities {
        Capabilities(capability as u32)
    }
}
