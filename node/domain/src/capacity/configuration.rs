//! Caps on configuration objects. Reaching one blocks further configuration changes, but does not affect running workloads.

use super::Cap;
use crate::areas::exposures::EXPOSURES_MAX;
use crate::areas::offboarding::HOLDINGS_MAX;
use crate::areas::posture::limits::WINDOWS_MAX;
use crate::areas::protection::{CANARIES_MAX, SILENCES_MAX};
use crate::areas::scan::CONSENTS_MAX;
use crate::limits;
use crate::members::READ_NODE_IDS;

pub(super) static CAPS: &[Cap] = &[
    Cap {
        name: "environments",
        max: limits::ENVIRONMENTS_MAX,
        command: "env list",
        remedy: "delete unused ones with `holdfast env delete`",
        measure: |state, meter| meter.total(state.environments.len()),
    },
    Cap {
        name: "policies",
        max: limits::POLICIES_MAX,
        command: "policy list",
        remedy: "delete unused ones with `holdfast policy delete`",
        measure: |state, meter| meter.total(state.policies.len()),
    },
    Cap {
        name: "vault-policy-bytes",
        max: limits::ACL_BYTES_MAX,
        command: "policy list",
        remedy: "delete unused ones with `holdfast policy delete`",
        measure: |state, meter| meter.total(state.areas.acl.bytes()),
    },
    Cap {
        name: "roles",
        max: limits::ROLES_MAX,
        command: "role list",
        remedy: "delete unused ones with `holdfast role delete`",
        measure: |state, meter| meter.total(state.roles.len()),
    },
    Cap {
        name: "users",
        max: limits::IDENTITIES_MAX,
        command: "user list",
        remedy: "delete unused ones with `holdfast user delete`",
        measure: |state, meter| meter.total(state.identity.counts()[0]),
    },
    Cap {
        name: "machines",
        max: limits::IDENTITIES_MAX,
        command: "machine list",
        remedy: "delete unused ones with `holdfast machine delete`",
        measure: |state, meter| meter.total(state.identity.counts()[1]),
    },
    Cap {
        name: "cert-roles",
        max: limits::IDENTITIES_MAX,
        command: "cert-role list",
        remedy: "delete unused ones with `holdfast cert-role delete`",
        measure: |state, meter| meter.total(state.identity.counts()[5]),
    },
    Cap {
        name: "issuers",
        max: limits::IDENTITIES_MAX,
        command: "issuer list",
        remedy: "delete unused ones with `holdfast issuer delete`",
        measure: |state, meter| meter.total(state.identity.counts()[6]),
    },
    Cap {
        name: "alert-sinks",
        max: limits::SINKS_MAX,
        command: "alert sink list",
        remedy: "delete unused ones with `holdfast alert sink delete`",
        measure: |state, meter| meter.total(state.guard.outbox.sinks_count()),
    },
    Cap {
        name: "value-rules",
        max: limits::VALUE_RULES_MAX,
        command: "rule list",
        remedy: "delete unused ones with `holdfast rule delete`",
        measure: |state, meter| meter.total(state.guard.rules.count()),
    },
    Cap {
        name: "audit-streams",
        max: limits::AUDIT_STREAMS_MAX,
        command: "audit stream list",
        remedy: "delete unused ones with `holdfast audit stream delete`",
        measure: |state, meter| meter.total(state.areas.audit_streams.all().count()),
    },
    Cap {
        name: "break-glass-profiles",
        max: limits::unreserved(limits::BREAK_GLASS_PROFILES_MAX),
        command: "break-glass profile list",
        remedy: "delete unused ones with `holdfast break-glass profile delete`",
        measure: |state, meter| meter.total(state.areas.break_glass.profiles().len()),
    },
    Cap {
        name: "pipelines",
        max: limits::unreserved(limits::PIPELINES_MAX),
        command: "pipeline list",
        remedy: "delete unused ones with `holdfast pipeline delete`",
        measure: |state, meter| meter.total(state.areas.pipelines.all().len()),
    },
    Cap {
        name: "proxies",
        max: limits::unreserved(limits::PROXIES_MAX),
        command: "proxy list",
        remedy: "delete unused ones with `holdfast proxy delete`",
        measure: |state, meter| meter.total(state.areas.proxies.all().len()),
    },
    Cap {
        name: "canaries",
        max: limits::unreserved(CANARIES_MAX),
        command: "detect canary list",
        remedy: "delete unused ones with `holdfast detect canary delete`",
        measure: |state, meter| meter.total(state.areas.protection.canaries().len()),
    },
    Cap {
        name: "silences",
        max: limits::unreserved(SILENCES_MAX),
        command: "detect silence list",
        remedy: "delete unused ones with `holdfast detect silence delete`",
        measure: |state, meter| meter.total(state.areas.protection.silences(meter.now).count()),
    },
    Cap {
        name: "connections",
        max: limits::CONNECTIONS_MAX,
        command: "connection list",
        remedy: "delete unused ones with `holdfast connection delete`",
        measure: |state, meter| meter.per_environment(state, |name| state.rotation.environment(name).connections.len()),
    },
    Cap {
        name: "rotation-schedules",
        max: limits::unreserved(limits::SCHEDULES_MAX),
        command: "rotate schedule list",
        remedy: "delete unused ones with `holdfast rotate schedule delete`",
        measure: |state, meter| meter.per_environment(state, |name| state.rotation.environment(name).schedules.len()),
    },
    Cap {
        name: "stores",
        max: limits::STORES_MAX,
        command: "store list",
        remedy: "delete unused ones with `holdfast store delete`",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.stores.of(name).stores.len()),
    },
    Cap {
        name: "routes",
        max: limits::unreserved(limits::ROUTES_MAX),
        command: "route list",
        remedy: "delete unused ones with `holdfast route delete`",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.stores.of(name).routes.len()),
    },
    Cap {
        name: "ssh-roles",
        max: limits::SSH_ROLES_MAX,
        command: "ssh role list",
        remedy: "delete unused ones with `holdfast ssh role delete`",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.ssh.roles(name).count()),
    },
    Cap {
        name: "credentials-roles",
        max: limits::unreserved(limits::CREDS_ROLES_MAX),
        command: "env list",
        remedy: "delete unused ones with `holdfast creds role delete`",
        measure: |state, meter| meter.total(state.areas.leases.roles_count()),
    },
    Cap {
        name: "scan-consents",
        max: limits::unreserved(CONSENTS_MAX),
        command: "env list",
        remedy: "withdraw some with `holdfast scan consent --withdraw`, and give consent for folders",
        measure: |state, meter| meter.total(state.areas.scan.count()),
    },
    Cap {
        name: "ssh-authorities",
        max: limits::SSH_AUTHORITIES_MAX,
        command: "ssh role list",
        remedy: "delete unused ones through the Vault API",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.ssh.authorities(name).count()),
    },
    Cap {
        name: "transit-keys",
        max: limits::TRANSIT_KEYS_MAX,
        command: "transit list",
        remedy: "delete unused ones through the Vault API",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.transit.count(name)),
    },
    Cap {
        name: "transit-versions",
        max: limits::TRANSIT_VERSIONS_MAX,
        command: "transit get HOLDER",
        remedy: "rewrap old ciphertexts, then trim the key through the Vault API",
        measure: |state, meter| {
            for name in state.environments.keys() {
                for (holder, item) in state.areas.transit.keys(name) {
                    meter.add(Some(name), holder.as_str(), item.versions.len());
                }
            }
        },
    },
    Cap {
        name: "pki-authorities",
        max: limits::PKI_AUTHORITIES_MAX,
        command: "pki list",
        remedy: "delete unused ones through the Vault API",
        measure: |state, meter| meter.per_environment(state, |name| state.areas.pki.authorities(name).count()),
    },
    Cap {
        name: "pki-issuers",
        max: limits::PKI_ISSUERS_MAX,
        command: "pki ca HOLDER",
        remedy: "delete old issuers and keys through the Vault API",
        measure: |state, meter| {
            for name in state.environments.keys() {
                for (holder, item) in state.areas.pki.authorities(name) {
                    meter.add(Some(name), holder.as_str(), item.issuers.len().max(item.keys.len()));
                }
            }
        },
    },
    Cap {
        name: "pki-roles",
        max: limits::PKI_ROLES_MAX,
        command: "pki role list HOLDER",
        remedy: "delete unused ones with `holdfast pki role delete`",
        measure: |state, meter| {
            for name in state.environments.keys() {
                for (holder, item) in state.areas.pki.authorities(name) {
                    meter.add(Some(name), holder.as_str(), item.roles.len());
                }
            }
        },
    },
    Cap {
        name: "open-promotions",
        max: limits::PROMOTIONS_MAX,
        command: "promote list",
        remedy: "apply, reject or cancel some",
        measure: |state, meter| {
            let now = meter.now;
            meter.total(state.guard.promotions.plans().filter(|plan| plan.is_open(now)).count());
        },
    },
    Cap {
        name: "open-change-requests",
        max: limits::CHANGE_REQUESTS_MAX,
        command: "change list",
        remedy: "apply, reject or cancel some",
        measure: |state, meter| meter.total(state.areas.changes.requests().filter(|request| request.closure.is_none()).count()),
    },
    Cap {
        name: "protected-folders",
        max: limits::unreserved(limits::CHANGE_RULES_MAX),
        command: "change rule list",
        remedy: "protect their parent folders instead",
        measure: |state, meter| meter.total(state.areas.changes.rules().count()),
    },
    Cap {
        name: "emergency-rotations",
        max: limits::EMERGENCIES_MAX,
        command: "rotate status",
        remedy: "approve or reject those that wait",
        measure: |state, meter| {
            let now = meter.now;
            meter.per_environment(state, |name| {
                state.rotation.environment(name).emergencies.values().filter(|item| now < item.expires()).count()
            });
        },
    },
    Cap {
        name: "maintenance-windows",
        max: WINDOWS_MAX,
        command: "maintenance list",
        remedy: "cancel some with `holdfast maintenance cancel`",
        measure: |state, meter| {
            let now = meter.now;
            meter.total(state.areas.posture.windows().filter(|window| window.ends > now && !window.is_cancelled).count());
        },
    },
    Cap {
        name: "members",
        max: limits::MEMBERS_MAX,
        command: "cluster status",
        remedy: "remove unused nodes with `holdfast cluster remove`",
        measure: |state, meter| meter.total(state.members.members().count()),
    },
    Cap {
        name: "read-nodes",
        max: limits::READ_NODES_MAX,
        command: "cluster status",
        remedy: "remove unused nodes with `holdfast cluster remove`",
        measure: |state, meter| meter.total(state.members.members().filter(|(id, _)| READ_NODE_IDS.contains(id)).count()),
    },
    Cap {
        name: "environment-key-versions",
        max: limits::ENVIRONMENT_KEYS_MAX,
        command: "key status",
        remedy: "let the leader re-encrypt and retire old versions before the next rotation",
        measure: |state, meter| meter.per_environment(state, |name| state.environments[name].metadata.keys.len()),
    },
    Cap {
        name: "system-key-versions",
        max: limits::SYSTEM_KEYS_MAX,
        command: "key status",
        remedy: "rotate the system key less often: its versions cannot be removed",
        measure: |state, meter| meter.total(state.keys.system.len()),
    },
    Cap {
        name: "vacated-paths",
        max: limits::VACATED_PATHS_MAX,
        command: "audit query --operation secret.move --since 1d",
        remedy: "reuse those paths, or copy and delete secrets instead of moving them",
        measure: |state, meter| meter.per_environment(state, |name| state.environments[name].vacated.len()),
    },
    Cap {
        name: "distinct-people",
        max: limits::DISTINCT_PAIRS_MAX,
        command: "entity duplicates",
        remedy: "let people log in through one provider only: these decisions cannot be removed",
        measure: |state, meter| meter.total(state.areas.people.distinct_count()),
    },
    Cap {
        name: "exposures",
        max: EXPOSURES_MAX,
        command: "exposure list",
        remedy: "replace exposed values, and remove their versions with `holdfast secret destroy`",
        measure: |state, meter| meter.total(state.areas.exposures.count()),
    },
    Cap {
        name: "credential-holders",
        max: HOLDINGS_MAX,
        command: "audit query --operation pki.issue",
        remedy: "shorten the lifetime of certificates, and sign off leases that were revoked by force",
        measure: |state, meter| meter.total(state.areas.offboarding.holdings.count()),
    },
    Cap {
        name: "scim-users",
        max: limits::SCIM_USERS_MAX,
        command: "scim status",
        remedy: "let the identity provider delete the users who have left",
        measure: |state, meter| meter.total(state.areas.scim.total_count()),
    },
];
