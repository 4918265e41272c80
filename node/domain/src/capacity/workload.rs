//! Caps that running workloads use up. Reaching one blocks logins, new credentials or emergency operations.

use super::Cap;
use crate::areas::protection::MEASURES_MAX;
use crate::decide::areas::break_glass::is_finished;
use crate::ids::{Accessor, Stamp};
use crate::limits;
use crate::state::State;
use imbl::OrdSet;

pub(super) static CAPS: &[Cap] = &[
    Cap {
        name: "tokens",
        max: limits::TOKENS_MAX,
        command: "token list",
        remedy: "revoke unused tokens, and shorten TTLs",
        measure: |state, meter| meter.total(state.tokens.len() - state.expired_tokens(meter.now).count()),
    },
    Cap {
        name: "logins",
        max: limits::OWN_LOGINS_MAX,
        command: "token list",
        remedy: "have its jobs run `holdfast token revoke --self`, or shorten their TTL",
        measure: |state, meter| {
            for (principal, tokens) in &state.logins {
                meter.add(None, principal.as_str(), valid_count(state, tokens, meter.now));
            }
        },
    },
    Cap {
        name: "child-tokens",
        max: limits::TOKEN_CHILDREN_MAX,
        command: "token list",
        remedy: "revoke tokens that this one has created, or shorten their TTL",
        measure: |state, meter| {
            for (parent, tokens) in &state.token_children {
                meter.add(None, &parent.to_string(), valid_count(state, tokens, meter.now));
            }
        },
    },
    Cap {
        name: "secret-ids",
        max: limits::SECRET_IDS_MAX,
        command: "machine secret-id list HOLDER",
        remedy: "revoke unused ones with `holdfast machine secret-id revoke`, and give new ones a TTL",
        measure: |state, meter| {
            for machine in state.identity.machines() {
                let ids = state.identity.secret_ids_of(&machine.name);
                let valid = ids.filter(|id| id.expires.is_none_or(|end| meter.now < end)).count();
                meter.add(None, machine.name.as_str(), valid);
            }
        },
    },
    Cap {
        name: "all-secret-ids",
        max: limits::ALL_SECRET_IDS_MAX,
        command: "machine list",
        remedy: "revoke unused ones with `holdfast machine secret-id revoke`, and give new ones a TTL",
        measure: |state, meter| meter.total(state.identity.counts()[2] - state.identity.expired_secret_ids(meter.now).count()),
    },
    Cap {
        name: "entities",
        max: limits::ENTITY_ENTRIES_MAX,
        command: "entity list",
        remedy: "delete unused ones with `holdfast entity delete`",
        measure: |state, meter| meter.total(state.areas.entities.count()),
    },
    Cap {
        name: "group-members",
        max: limits::GROUP_MEMBERS_MAX,
        command: "group get HOLDER",
        remedy: "remove members, delete their entities, or split the group",
        measure: |state, meter| {
            meter.per_holder(state.areas.entities.by_name(true, "", "").map(|group| (group.name(), group.references().len())))
        },
    },
    Cap {
        name: "wrappings",
        max: limits::OWN_WRAPPED_MAX,
        command: "audit query --actor HOLDER --since 1h",
        remedy: "wrap with a shorter TTL",
        measure: |state, meter| meter.per_holder(wrappings(state, meter.now).map(|(holder, _)| (holder, 1))),
    },
    Cap {
        name: "wrapped-bytes",
        max: limits::OWN_WRAPPED_BYTES_MAX,
        command: "audit query --actor HOLDER --since 1h",
        remedy: "unwrap some, or wrap with a shorter TTL",
        measure: |state, meter| meter.per_holder(wrappings(state, meter.now)),
    },
    Cap {
        name: "all-wrappings",
        max: limits::WRAPPED_MAX,
        command: "audit query --since 1h",
        remedy: "wrap with a shorter TTL",
        measure: |state, meter| meter.total(wrappings(state, meter.now).count()),
    },
    Cap {
        name: "all-wrapped-bytes",
        max: limits::ALL_WRAPPED_BYTES_MAX,
        command: "audit query --since 1h",
        remedy: "unwrap some, or wrap with a shorter TTL",
        measure: |state, meter| meter.total(wrappings(state, meter.now).map(|(_, bytes)| bytes).sum()),
    },
    Cap {
        name: "cubbyhole-values",
        max: limits::OWN_CUBBYHOLES_MAX,
        command: "token list",
        remedy: "delete values, or revoke their tokens",
        measure: |state, meter| meter.per_holder(cubbyholes(state).map(|(holder, _)| (holder, 1))),
    },
    Cap {
        name: "cubbyhole-bytes",
        max: limits::OWN_CUBBYHOLE_BYTES_MAX,
        command: "token list",
        remedy: "delete values, or revoke their tokens",
        measure: |state, meter| meter.per_holder(cubbyholes(state)),
    },
    Cap {
        name: "all-cubbyhole-values",
        max: limits::CUBBYHOLES_MAX,
        command: "token list",
        remedy: "delete values, or revoke their tokens",
        measure: |state, meter| meter.total(state.identity.cubbyhole_usage().0),
    },
    Cap {
        name: "all-cubbyhole-bytes",
        max: limits::ALL_CUBBYHOLE_BYTES_MAX,
        command: "token list",
        remedy: "delete values, or revoke their tokens",
        measure: |state, meter| meter.total(state.identity.cubbyhole_usage().1),
    },
    Cap {
        name: "leases",
        max: limits::OWN_LEASES_MAX,
        command: "audit query --actor HOLDER --since 1h",
        remedy: "revoke some with `holdfast lease revoke`, or shorten their TTL",
        measure: |state, meter| meter.per_holder(state.areas.leases.all().map(|lease| (lease.principal.as_str(), 1))),
    },
    Cap {
        name: "all-leases",
        max: limits::LEASES_MAX,
        command: "env list",
        remedy: "revoke some with `holdfast lease revoke`, or shorten their TTL",
        measure: |state, meter| meter.total(state.areas.leases.count()),
    },
    Cap {
        name: "ssh-passwords",
        max: limits::OWN_SSH_PASSWORDS_MAX,
        command: "audit query --actor HOLDER --since 1h",
        remedy: "revoke unused ones, or shorten their TTL",
        measure: |state, meter| meter.per_holder(ssh_passwords(state, meter.now)),
    },
    Cap {
        name: "all-ssh-passwords",
        max: limits::SSH_PASSWORDS_MAX,
        command: "audit query --since 1h",
        remedy: "revoke unused ones, or shorten their TTL",
        measure: |state, meter| meter.total(ssh_passwords(state, meter.now).count()),
    },
    Cap {
        name: "certificates",
        max: limits::PKI_CERTIFICATES_MAX,
        command: "pki list",
        remedy: "tidy expired ones, shorten their TTL, or set `no_store` on their role",
        measure: |state, meter| {
            meter.per_environment(state, |name| state.areas.pki.authorities(name).map(|(_, ca)| ca.certificates.len()).sum())
        },
    },
    Cap {
        name: "open-pipeline-runs",
        max: limits::PIPELINE_OPEN_RUNS_MAX,
        command: "pipeline get HOLDER",
        remedy: "end runs with `holdfast pipeline end --no-hold`, or shorten their TTL",
        measure: |state, meter| {
            for pipeline in state.areas.pipelines.all() {
                let open = state.logins.get(&pipeline.principal()).map_or(0, |tokens| valid_count(state, tokens, meter.now));
                meter.add(None, pipeline.name.as_str(), open);
            }
        },
    },
    Cap {
        name: "failing-rotations",
        max: limits::UNFINISHED_RUNS_MAX,
        command: "rotate status",
        remedy: "repair failing rotations, or cancel them with `holdfast rotate cancel`",
        measure: |state, meter| {
            meter.per_environment(state, |name| {
                state.rotation.environment(name).unfinished().filter(|run| run.failures > 0).count()
            })
        },
    },
    Cap {
        name: "break-glass-requests",
        max: limits::unreserved(limits::BREAK_GLASS_INCIDENTS_MAX),
        command: "break-glass list --open",
        remedy: "review them, and replace the exposed values",
        measure: |state, meter| {
            let now = meter.now;
            meter.total(state.areas.break_glass.incidents().filter(|incident| !is_finished(state, incident, now)).count());
        },
    },
    Cap {
        name: "protective-measures",
        max: MEASURES_MAX,
        command: "protect list",
        remedy: "lift some with `holdfast protect lift`",
        measure: |state, meter| meter.total(state.areas.protection.open_measures().count()),
    },
];

fn valid_count(state: &State, tokens: &OrdSet<Accessor>, now: Stamp) -> usize {
    tokens.iter().filter_map(|accessor| state.token_by_accessor(accessor)).filter(|token| token.is_valid_at(now)).count()
}

/// The creator and size in bytes of each unexpired wrapping.
fn wrappings(state: &State, now: Stamp) -> impl Iterator<Item = (&str, usize)> {
    let valid = state.identity.all_wrapped().filter(move |wrapped| now < wrapped.expires);
    valid.map(|wrapped| (wrapped.created_by.as_str(), wrapped.payload.len()))
}

/// The principal and the bytes of each value.
fn cubbyholes(state: &State) -> impl Iterator<Item = (&str, usize)> {
    state
        .identity
        .cubbyhole_entries()
        .filter_map(move |entry| Some((state.token_by_accessor(&entry.token)?.principal.as_str(), entry.payload.len())))
}

fn ssh_passwords(state: &State, now: Stamp) -> impl Iterator<Item = (&str, usize)> {
    let unused = state.environments.keys().flat_map(move |name| state.areas.ssh.passwords(name, now));
    unused.map(|password| (password.created_by.as_str(), 1))
}
