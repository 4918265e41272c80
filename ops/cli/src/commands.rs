//! The list of commands and their dispatch. Each command has a module with its arguments and implementation.

pub(crate) mod agent;
pub(crate) mod alert;
pub(crate) mod approvals;
mod archive;
pub(crate) mod audit;
pub(crate) mod break_glass;
mod bulk;
pub(crate) mod cert_role;
pub(crate) mod change;
pub(crate) mod check;
pub(crate) mod cluster;
pub(crate) mod connection;
pub(crate) mod creds;
pub(crate) mod detect;
pub(crate) mod drill;
pub(crate) mod edits;
pub(crate) mod entity;
pub(crate) mod environment;
pub(crate) mod expiry;
pub(crate) mod export;
pub(crate) mod exposure;
mod file_name;
pub(crate) mod grants;
pub(crate) mod group;
pub(crate) mod import;
pub(crate) mod init;
pub(crate) mod install;
pub(crate) mod issuer;
pub(crate) mod key;
pub(crate) mod lease;
mod location;
pub(crate) mod login;
pub(crate) mod machine;
pub(crate) mod maintenance;
mod new_node;
pub(crate) mod offboard;
pub(crate) mod operator;
pub(crate) mod pdca;
pub(crate) mod pipeline;
pub(crate) mod pki;
pub(crate) mod policy;
pub(crate) mod posture;
pub(crate) mod program;
pub(crate) mod promote;
pub(crate) mod protect;
pub(crate) mod proxy;
pub(crate) mod role;
pub(crate) mod rotate;
pub(crate) mod route;
pub(crate) mod rule;
pub(crate) mod run;
pub(crate) mod scan;
pub(crate) mod scim;
mod seal_copy;
pub(crate) mod secret;
pub(crate) mod session;
pub(crate) mod snapshot;
pub(crate) mod ssh;
pub(crate) mod sso;
pub(crate) mod store;
pub(crate) mod template;
pub(crate) mod token;
pub(crate) mod transit;
pub(crate) mod unwrap;
pub(crate) mod user;
pub(crate) mod watch;
pub(crate) mod wrap;

use clap::Subcommand;
use futures::future::LocalBoxFuture;
use proto_client::{Client, v1};

use crate::{
    exit::{ErrorContext, Failure},
    permissions,
    resolver::{resolve_existing, resolve_in, resolve_prefix, resolve_readable, split_environment},
    secret_path::folder,
    settings::Session,
};

/// Declares [`Command`] with these variants, and [`with_named`].
macro_rules! commands {
    ($($(#[$($attribute:tt)*])* $variant:ident $(($($arguments:tt)*))?,)*) => {
        /// What people do all day, then the nouns, and the verbs that need none.
        #[derive(Subcommand)]
        pub(crate) enum Command {
            $($(#[$($attribute)*])* $variant $(($($arguments)*))?,)*
            /// The verb `update` of any noun, which `edits` adds to the tree.
            #[command(skip)]
            Update(Box<edits::Update>),
        }

        /// Adds only the top-level commands that `words` names.
        pub(crate) fn with_named(mut root: clap::Command, words: &[&str]) -> clap::Command {
            $({
                #[derive(Subcommand)]
                enum Single {
                    $(#[$($attribute)*])* $variant $(($($arguments)*))?,
                }
                if words.iter().any(|word| Single::has_subcommand(word)) {
                    root = Single::augment_subcommands(root);
                }
            })*
            root
        }
    };
}

commands! {
    /// Read one or more secrets.
    #[command(visible_alias = "read")]
    Get(secret::Get),
    /// Write a secret, or a new version of an existing one.
    Put(Box<secret::Put>),
    /// List secrets and folders.
    #[command(name = "ls", visible_alias = "list")]
    List(secret::List),
    /// Soft-delete secrets or a folder; `secret undelete` restores them.
    #[command(name = "rm", visible_alias = "delete")]
    Delete(secret::Delete),
    /// Edit a secret or a folder in your editor.
    Edit(secret::Edit),
    /// Compare two environments, folders or secrets; values stay masked.
    Diff(secret::Compare),
    /// Copy a secret or a folder, also to another environment.
    #[command(visible_alias = "cp")]
    Copy(secret::Copy),
    /// Run a program with secrets as environment variables.
    Run(run::Run),
    /// Set the environment and the folders that a repository uses.
    Init(init::Init),
    /// List what a project lacks in an environment, without reading a value.
    Check(check::Check),
    /// Render a template with secrets in it to a file.
    Template(template::Template),
    /// Log in, render templates, and keep their files up to date.
    Agent(agent::Agent),
    /// Manage development sessions: a short-lived token, files and an offline cache for one repository.
    #[command(subcommand)]
    Session(session::Command),
    /// Manage secrets: versions, metadata, search, copy and move.
    #[command(subcommand, visible_alias = "secrets")]
    Secret(secret::Command),
    /// Manage environments, each with its own keys and secrets.
    #[command(subcommand, name = "env")]
    Environment(environment::Command),
    /// Import secrets from a dotenv, JSON, YAML or CSV file, or from a running Vault.
    Import(import::Command),
    /// Export secrets to a dotenv, JSON or YAML file, or everything with --all.
    Export(export::Export),
    /// Find leaked secrets in files, archives and Git history.
    Scan(scan::Scan),
    /// Show changes as they happen, without values.
    Watch(watch::Watch),
    /// Create, renew, look up and revoke tokens.
    #[command(subcommand)]
    Token(token::Command),
    /// Log in and store the token.
    Login(login::Login),
    /// Revoke the token of the last login.
    Logout(login::Logout),
    /// Wrap data in a single-use token, to hand it to someone.
    Wrap(wrap::Wrap),
    /// Unwrap a single-use wrapping token.
    Unwrap(unwrap::Unwrap),
    /// Manage users, who log in with a password.
    #[command(subcommand)]
    User(user::Command),
    /// Manage machines (service accounts), which log in with a role id and a secret id.
    #[command(subcommand)]
    Machine(machine::Command),
    /// Manage logins with client certificates (mTLS).
    #[command(subcommand)]
    CertRole(cert_role::Command),
    /// Manage issuers (identity providers), whose JWTs can log in.
    #[command(subcommand)]
    Issuer(issuer::Command),
    /// Manage entities: one identity for a person or program across all its logins.
    #[command(subcommand)]
    Entity(entity::Command),
    /// Set up single sign-on with an OpenID Connect provider.
    #[command(subcommand)]
    Sso(sso::Command),
    /// Manage groups of entities, and map an identity provider's groups to policies.
    #[command(subcommand)]
    Group(group::Command),
    /// Show what a person holds, set up and has read, and revoke, pause or transfer it.
    Offboard(offboard::Offboard),
    /// Let an identity provider report who has left, so that their access ends (SCIM 2.0).
    #[command(subcommand)]
    Scim(scim::Command),
    /// List values that were leaked or are known to a leaver, and sign them off.
    #[command(subcommand)]
    Exposure(exposure::Command),
    /// Manage access control policies.
    #[command(subcommand)]
    Policy(policy::Command),
    /// Manage roles: named sets of policies.
    #[command(subcommand)]
    Role(role::Command),
    /// Search, follow, verify and export the audit log (journal).
    #[command(subcommand)]
    Audit(audit::Command),
    /// Set up this machine as a first, further or restored node.
    Install(Box<install::Install>),
    /// Show the cluster's status and manage its members.
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Save, verify, list and restore backup snapshots.
    #[command(subcommand)]
    Snapshot(snapshot::Command),
    /// Test a restore of the snapshots in a temporary cluster.
    Drill(drill::Drill),
    /// Show and acknowledge alerts, and set where they are sent.
    #[command(subcommand)]
    Alert(alert::Command),
    /// Detect abuse: rules, canaries, silences, and a replay of the past.
    #[command(subcommand)]
    Detect(detect::Command),
    /// List and lift automatic restrictions, such as suspensions.
    #[command(subcommand)]
    Protect(protect::Command),
    /// Copy values from one environment to another, with approvals.
    #[command(subcommand)]
    Promote(promote::Command),
    /// Protect folders, and review the requests that --propose creates.
    #[command(subcommand)]
    Change(change::Command),
    /// Give CI jobs their secrets for one run.
    #[command(subcommand)]
    Pipeline(pipeline::Command),
    /// Manage credential proxies, which let a program use a key without seeing it.
    #[command(subcommand)]
    Proxy(proxy::Command),
    /// Request, approve and review emergency access.
    #[command(subcommand, alias = "breakglass")]
    BreakGlass(break_glass::Command),
    /// List what waits for approval or review: changes, break-glass, promotions and emergency rotations.
    Approvals(approvals::Approvals),
    /// Manage value rules: constraints on secret values.
    #[command(subcommand)]
    Rule(rule::Command),
    /// Manage connections to rotation targets, such as databases.
    #[command(subcommand)]
    Connection(connection::Command),
    /// Rotate secrets: schedules, status and emergency rotation.
    #[command(subcommand)]
    Rotate(rotate::Command),
    /// Count expiring secrets, and set when each type is due for rotation.
    #[command(subcommand)]
    Expiry(expiry::Command),
    /// Report what weakens security, each finding with the command that fixes it.
    Posture(posture::Posture),
    /// Fix posture findings automatically, in a plan-do-check-act cycle.
    #[command(subcommand, display_order = 100)]
    Remediation(pdca::Command),
    /// Announce planned maintenance to watchers and alert sinks.
    #[command(subcommand)]
    Maintenance(maintenance::Command),
    /// Manage external secret stores: Vault, AWS, Azure and Google.
    #[command(subcommand)]
    Store(store::Command),
    /// Push secrets to an external store, or pull them from it.
    #[command(subcommand)]
    Route(route::Command),
    /// Create dynamic database credentials.
    #[command(subcommand)]
    Creds(creds::Command),
    /// List, renew and revoke the leases of dynamic credentials.
    #[command(subcommand)]
    Lease(lease::Command),
    /// Encrypt and sign data with keys that stay in the cluster.
    #[command(subcommand)]
    Transit(transit::Command),
    /// Issue, sign and revoke X.509 certificates.
    #[command(subcommand)]
    Pki(pki::Command),
    /// Sign SSH keys of users and hosts.
    #[command(subcommand)]
    Ssh(ssh::Command),
    /// Show and rotate the encryption keys of environments and the system.
    #[command(subcommand)]
    Key(key::Command),
    /// Initialize, seal, unseal, rekey and recover a cluster.
    #[command(subcommand)]
    Operator(operator::Command),
    #[command(flatten)]
    Program(program::Command),
}

type CommandFuture<'a> = LocalBoxFuture<'a, Result<(), Failure>>;

/// Returns the future that runs a command. `tree` builds the whole command tree, for the manual.
///
/// This is not an `async fn`, because rustc copies an async body, with all that it awaits, into every codegen unit that polls it.
/// Behind a trait object, each command is compiled once.
#[inline(never)]
pub(crate) fn dispatch(command: Command, session: &Session, tree: fn() -> clap::Command) -> CommandFuture<'_> {
    match command {
        Command::Get(command) => Box::pin(command.run(session)),
        Command::Put(command) => Box::pin(command.run(session)),
        Command::List(command) => Box::pin(command.run(session)),
        Command::Delete(command) => Box::pin(command.run(session)),
        Command::Edit(command) => Box::pin(command.run(session)),
        Command::Diff(command) => Box::pin(command.run(session)),
        Command::Copy(command) => Box::pin(command.run(session)),
        Command::Run(command) => Box::pin(command.run(session)),
        Command::Init(command) => Box::pin(async move { command.run(session) }),
        Command::Check(command) => Box::pin(command.run(session)),
        Command::Template(command) => Box::pin(command.run(session)),
        Command::Agent(command) => Box::pin(command.run(session)),
        Command::Session(command) => Box::pin(command.run(session)),
        Command::Secret(command) => Box::pin(command.run(session)),
        Command::Environment(command) => Box::pin(command.run(session)),
        Command::Import(command) => Box::pin(command.run(session)),
        Command::Export(command) => Box::pin(command.run(session)),
        Command::Scan(command) => Box::pin(command.run(session)),
        Command::Watch(command) => Box::pin(command.run(session)),
        Command::Token(command) => Box::pin(command.run(session)),
        Command::Login(command) => Box::pin(command.run(session)),
        Command::Logout(command) => Box::pin(command.run(session)),
        Command::Wrap(command) => Box::pin(command.run(session)),
        Command::Unwrap(command) => Box::pin(command.run(session)),
        Command::User(command) => Box::pin(command.run(session)),
        Command::Machine(command) => Box::pin(command.run(session)),
        Command::CertRole(command) => Box::pin(command.run(session)),
        Command::Issuer(command) => Box::pin(command.run(session)),
        Command::Exposure(command) => Box::pin(command.run(session)),
        Command::Offboard(command) => Box::pin(command.run(session)),
        Command::Scim(command) => Box::pin(command.run(session)),
        Command::Entity(command) => Box::pin(command.run(session)),
        Command::Sso(command) => Box::pin(command.run(session)),
        Command::Group(command) => Box::pin(command.run(session)),
        Command::Policy(command) => Box::pin(command.run(session)),
        Command::Role(command) => Box::pin(command.run(session)),
        Command::Audit(command) => Box::pin(command.run(session)),
        Command::Install(command) => Box::pin(command.run(session)),
        Command::Cluster(command) => Box::pin(command.run(session)),
        Command::Snapshot(command) => Box::pin(command.run(session)),
        Command::Drill(command) => Box::pin(command.run(session)),
        Command::Alert(command) => Box::pin(command.run(session)),
        Command::Detect(command) => Box::pin(command.run(session)),
        Command::Protect(command) => Box::pin(command.run(session)),
        Command::Promote(command) => Box::pin(command.run(session)),
        Command::Change(command) => Box::pin(command.run(session)),
        Command::Pipeline(command) => Box::pin(command.run(session)),
        Command::Proxy(command) => Box::pin(command.run(session)),
        Command::BreakGlass(command) => Box::pin(command.run(session)),
        Command::Approvals(command) => Box::pin(command.run(session)),
        Command::Rule(command) => Box::pin(command.run(session)),
        Command::Connection(command) => Box::pin(command.run(session)),
        Command::Rotate(command) => Box::pin(command.run(session)),
        Command::Expiry(command) => Box::pin(command.run(session)),
        Command::Posture(command) => Box::pin(command.run(session)),
        Command::Remediation(command) => Box::pin(command.run(session)),
        Command::Maintenance(command) => Box::pin(command.run(session)),
        Command::Store(command) => Box::pin(command.run(session)),
        Command::Route(command) => Box::pin(command.run(session)),
        Command::Creds(command) => Box::pin(command.run(session)),
        Command::Lease(command) => Box::pin(command.run(session)),
        Command::Transit(command) => Box::pin(command.run(session)),
        Command::Pki(command) => Box::pin(command.run(session)),
        Command::Ssh(command) => Box::pin(command.run(session)),
        Command::Key(command) => Box::pin(command.run(session)),
        Command::Operator(command) => Box::pin(command.run(session)),
        Command::Update(command) => Box::pin(command.run(session)),
        Command::Program(command) => Box::pin(async move { command.run(session, tree) }),
    }
}

/// Formats a count: `1 secret`, `2 secrets`.
fn count_secrets(count: usize) -> String {
    format!("{count} {}", if count == 1 { "secret" } else { "secrets" })
}

/// Maximum entries per page.
const PAGE_ENTRIES_MAX: u32 = 10_000;

/// Lists all secrets below a folder, except deleted ones.
async fn secrets_below(client: &Client, environment: &str, prefix: &str) -> Result<Vec<v1::SecretSummary>, Failure> {
    all_below(client, environment, prefix, false).await
}

/// Like `secrets_below`, optionally with deleted secrets.
async fn all_below(
    client: &Client,
    environment: &str,
    prefix: &str,
    include_deleted: bool,
) -> Result<Vec<v1::SecretSummary>, Failure> {
    list_below(client, environment, prefix, v1::ListRequest { include_deleted, ..Default::default() }, |entry| entry.secret).await
}

/// Lists a folder recursively through all pages, and filters and maps the entries with `select`.
async fn list_below<T>(
    client: &Client,
    environment: &str,
    prefix: &str,
    options: v1::ListRequest,
    select: impl Fn(v1::ListEntry) -> Option<T>,
) -> Result<Vec<T>, Failure> {
    let request = v1::ListRequest { environment: environment.to_owned(), prefix: folder(prefix), recursive: true, ..options };
    let listed = client.secrets().list_all(request).await.context(|| format!("list the secrets of {environment}"))?;
    Ok(listed.entries.into_iter().filter_map(select).collect())
}

/// The condition of `--if-version`.
fn expectation(version: Option<u64>) -> Option<v1::Expectation> {
    version.map(|version| v1::Expectation { kind: Some(v1::expectation::Kind::Version(version)) })
}
