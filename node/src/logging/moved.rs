//! Keeps released log filters working after a module has moved. Only modules that log need a row.

/// Pairs of a module's old and new path.
type Moves = &'static [(&'static str, &'static str)];

/// Applied first, so a new path here may be an old path in [`AFTER_0_4`].
const UP_TO_0_4: Moves = &[
    ("node_services::managers", "node_services::tasks"),
    ("node_services::managers::tending", "node_services::tasks::periodic"),
    ("node_services::managers::ssh", "node_areas::ssh::tasks"),
    ("node_services::api::ssh", "node_areas::ssh::handlers"),
    ("node_services::api::door", "node_services::request::context"),
    ("node_services::api::caller", "node_services::request::caller"),
    ("node_services::api::refusals", "node_services::request::refusals"),
    ("node_services::api::streams", "node_services::request::streams"),
    ("node_services::api::throttle", "node_services::request::throttle"),
];

const AFTER_0_4: Moves = &[
    ("node_doors", "node_http"),
    ("node::boot::founding", "node::boot::bootstrap"),
    ("node::logging::outlet", "node::logging::queue"),
    ("node_core::archive::moving", "node_core::archive::archiver"),
    ("node_core::backups::saving", "node_core::backups::manager"),
    ("node_core::certificates::verified", "node_core::certificates::validation"),
    ("node_core::concern", "node_core::alert"),
    ("node_core::engine::forward", "node_core::engine::forward_stream"),
    ("node_core::engine::sealing", "node_core::engine::barrier"),
    ("node_core::leadership", "node_core::members::leadership"),
    ("node_core::lost_log", "node_core::data_dir::lost_log"),
    ("node_core::members::gate", "node_core::members::admission"),
    ("node_core::members::places", "node_core::members::addresses"),
    ("node_core::members::silence", "node_core::members::liveness"),
    ("node_core::opening", "node_core::data_dir"),
    ("node_core::opening::rescue", "node_core::data_dir::startup_repair"),
    ("node_core::repair::checks", "node_core::repair::consistency"),
    ("node_core::restore::choose", "node_core::restore::selection"),
    ("node_core::seal::custody", "node_core::seal::store"),
    ("node_core::seal::desk", "node_core::seal::manager"),
    ("node_core::seal::desk::first_keys", "node_core::seal::manager::init"),
    ("node_core::strangers::threads", "node_core::unauthenticated::threads"),
    ("node_doors::vault::auth::elsewhere::browsers", "node_http::vault::auth::external::oidc"),
    ("node_services::api::audit::older", "node_services::api::audit::reader"),
    ("node_services::api::identity::login::browsers", "node_services::api::identity::login::oidc"),
    ("node_services::api::identity::login::directories", "node_services::api::identity::login::ldap"),
    ("node_services::api::leases::making", "node_services::api::leases::create"),
    ("node_services::api::reading", "node_services::api::read"),
    ("node_services::api::restoring::in_place", "node_services::api::restore::in_place"),
    ("node_services::authn::browsers::exchange", "node_services::authn::oidc::exchange"),
    ("node_services::authn::key_sets", "node_services::authn::jwks"),
    ("node_services::authn::turns", "node_services::authn::queue"),
    ("node_services::connections::plain", "node_services::connections::plaintext"),
    ("node_services::files", "node_services::connections::file_limit"),
    ("node_services::health::port", "node_services::health::endpoints"),
    ("node_services::leases", "node_services::tasks::leases"),
    ("node_services::rotation::daily", "node_services::rotation::daily_summary"),
    ("node_services::tasks::alerts::courier", "node_services::tasks::alerts::sender"),
    ("node_services::tasks::keeping", "node_services::tasks::seal_sync"),
    ("node_services::tasks::periodic", "node_services::periodic"),
    ("node_services::tasks::pki", "node_services::pki::tasks"),
    ("node_services::tasks::transit", "node_services::transit::tasks"),
    ("raft::transport::acknowledged", "raft::transport::ack_tracker"),
    ("storage::journal_index::keeping", "storage::journal_index::indexer"),
    ("storage::segment::maker", "storage::segment::allocator"),
];

/// Adds directives for the current paths of the modules that `directives` covered in earlier releases.
pub(super) fn with_current_paths(directives: Vec<String>) -> Vec<String> {
    [UP_TO_0_4, AFTER_0_4].into_iter().fold(directives, |directives, moves| {
        // Of two directives for one target the last applies, so the more specific source has to come last.
        let mut sources = directives.clone();
        sources.sort_by_key(|directive| directive.split('=').next().map(str::len));
        sources.iter().flat_map(|directive| translate(directive, moves)).chain(directives).collect()
    })
}

/// Returns the same directive for each moved module that it covered.
fn translate(directive: &str, moves: Moves) -> impl Iterator<Item = String> {
    let (target, level) = directive.split_at(directive.find('=').unwrap_or(directive.len()));
    moves.iter().filter_map(move |(old, new)| match target.strip_prefix(old) {
        Some(suffix) => Some(format!("{new}{suffix}{level}")),
        None => (!target.is_empty() && old.starts_with(target) && !new.starts_with(target)).then(|| format!("{new}{level}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn every_new_path_is_a_module() {
        for (_, new) in AFTER_0_4 {
            let (package, module) = new.split_once("::").unwrap_or((new, "lib"));
            let file =
                format!("{}/../{}/src/{}", env!("CARGO_MANIFEST_DIR"), package.replace('_', "/"), module.replace("::", "/"));
            assert!([".rs", "/mod.rs"].iter().any(|end| Path::new(&format!("{file}{end}")).exists()), "{new} has moved again");
        }
    }
}
