//! The operation, environment and subject of a command, for audit records.

use crate::areas::Described;
use crate::command::{Command, SystemCommand};
use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::redaction::{mask_tokens, path_or_placeholder};

/// Like `describe`, but truncated and with tokens removed: a malformed or oversized request can contain anything.
pub(super) fn describe_briefly(command: &Command) -> (Operation, String, String) {
    let (operation, environment, subject) = describe(command);
    let truncate = |text, max| limits::truncate(mask_tokens(text), max);
    (operation, truncate(environment, limits::NAME_BYTES_MAX), truncate(subject, limits::PATH_BYTES_MAX))
}

/// The operation, environment and subject of a command, for the audit record of a request that is not executed.
fn describe(command: &Command) -> (Operation, String, String) {
    use Command as C;
    let secret =
        |operation, environment: &EnvironmentName, path: &SecretPath| (operation, environment.to_string(), path.to_string());
    let system = |operation, subject: String| (operation, String::new(), subject);
    match command {
        C::Put { environment, path, patch: false, .. } => secret(Operation::SecretPut, environment, path),
        C::Put { environment, path, patch: true, .. } => secret(Operation::SecretPatch, environment, path),
        C::Read { environment, path, .. } => secret(Operation::SecretRead, environment, path),
        C::ReadMany { environment, items } => first(Operation::SecretRead, environment, items.first().map(|(path, _)| path)),
        C::SetMetadata { environment, path, .. } => secret(Operation::SecretSetMetadata, environment, path),
        C::List { environment, prefix } => (Operation::SecretList, environment.to_string(), prefix.clone()),
        C::Search { environment, prefix } => (Operation::SecretSearch, environment.to_string(), prefix.clone()),
        C::Watch { environment, prefix, .. } => (Operation::SecretWatch, environment.to_string(), prefix.clone()),
        C::WatchPaths { environment, paths, .. } => first(Operation::SecretWatch, environment, paths.first()),
        C::History { environment, path } => secret(Operation::SecretHistory, environment, path),
        C::Rollback { environment, path, .. } => secret(Operation::SecretRollback, environment, path),
        C::Delete { environment, path, .. } => secret(Operation::SecretDelete, environment, path),
        C::Undelete { environment, path, .. } => secret(Operation::SecretUndelete, environment, path),
        C::Destroy { environment, path, .. } => secret(Operation::SecretDestroy, environment, path),
        C::Copy { environment, from, .. } => secret(Operation::SecretCopy, environment, from),
        C::Move { environment, from, .. } => secret(Operation::SecretMove, environment, from),
        C::Transact { environment, items } => (
            Operation::SecretTransact,
            environment.to_string(),
            items.first().map(|item| item.path.to_string()).unwrap_or_default(),
        ),
        C::TransactMany { parts } => match parts.iter().find_map(|(environment, items)| Some((environment, items.first()?))) {
            Some((environment, item)) => secret(Operation::SecretTransact, environment, &item.path),
            None => system(Operation::SecretTransact, String::new()),
        },
        C::Transfer { commands } => commands.first().map_or_else(|| system(Operation::SecretCopy, String::new()), describe),
        C::CatchUp => system(Operation::CatchUp, String::new()),
        C::ListEnvironments => system(Operation::EnvironmentList, String::new()),
        C::CreateEnvironment { name, .. } => (Operation::EnvironmentCreate, name.to_string(), String::new()),
        C::CreateToken(spec) => system(Operation::TokenCreate, spec.principal.to_string()),
        C::LookupSelf => system(Operation::TokenLookupSelf, String::new()),
        C::ListTokens => system(Operation::TokenList, String::new()),
        C::RevokeToken { accessor } => system(Operation::TokenRevoke, accessor.to_string()),
        C::PutPolicy { name, .. } | C::AwaitPolicy { name } => system(Operation::PolicyPut, name.to_string()),
        C::ReadPolicy { name } => system(Operation::PolicyRead, name.to_string()),
        C::ListPolicies => system(Operation::PolicyList, String::new()),
        C::DeletePolicy { name } => system(Operation::PolicyDelete, name.to_string()),
        C::Audit { operation, subject } => system(*operation, subject.clone()),
        C::AskReaders { environment, path } => secret(Operation::AuditReaders, environment, path),
        C::Cluster { operation, node } => system(*operation, format!("node-{node}")),
        C::Malformed { operation, environment, subject, .. } => (*operation, environment.clone(), subject.clone()),
        C::Reserved | C::FoundAtLevel { .. } => system(Operation::Found, String::new()),
        C::PutRole { name, .. } => system(Operation::RolePut, name.to_string()),
        C::ReadRole { name } => system(Operation::RoleRead, name.to_string()),
        C::ListRoles => system(Operation::RoleList, String::new()),
        C::DeleteRole { name } => system(Operation::RoleDelete, name.to_string()),
        C::TestPolicy(request) => {
            let environment = request.environment.as_ref().map(ToString::to_string).unwrap_or_default();
            let subject = path_or_placeholder(&request.subject);
            (Operation::PolicyTest, environment, format!("{} {subject}", request.capability.word()))
        }
        C::SimulatePolicy { name, .. } => system(Operation::PolicySimulate, name.to_string()),
        C::Keys(command) => command.describe(),
        C::Identity(command) => command.describe(),
        C::Guard(command) => command.describe(),
        C::Recovery(command) => command.describe(),
        C::Area(command) => command.describe(),
        C::Rotation(command) => command.describe(),
        C::Login(command) => command.describe(),
        C::System(system_command) => describe_system_command(system_command),
        C::Vault { command, .. } | C::Attempt { command, .. } | C::Conditional { command, .. } => describe(command),
    }
}

/// A request about several secrets is described by the first.
fn first(operation: Operation, environment: &EnvironmentName, path: Option<&SecretPath>) -> (Operation, String, String) {
    (operation, environment.to_string(), path.map(ToString::to_string).unwrap_or_default())
}

fn describe_system_command(system_command: &SystemCommand) -> (Operation, String, String) {
    match system_command {
        SystemCommand::Keys(system_command) => system_command.describe(),
        SystemCommand::Identity(system_command) => system_command.describe(),
        SystemCommand::Guard(system_command) => system_command.describe(),
        SystemCommand::Recovery(system_command) => system_command.describe(),
        SystemCommand::Repair(system_command) => system_command.describe(),
        SystemCommand::Members(system_command) => system_command.describe(),
        SystemCommand::Area(system_command) => system_command.describe(),
        SystemCommand::Rotation(system_command) => system_command.describe(),
    }
}
