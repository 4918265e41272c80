//! The commands that undo changes made under a grant. People paste them into a shell, so every value is quoted.

use node_domain::areas::break_glass::{Action, Activity, Effect};
use node_domain::operation::Operation;
use proto_text::shell_word;

const SEE_AUDIT_LOG: &str = "no single command undoes it: its audit record has the details";
const RESTORES_EXPOSED: &str =
    "its undo command restores a value that was exposed: store a new value instead, or rotate it afterwards";

/// The command that undoes an action, and a note. Either may be empty.
pub(super) fn for_action(operation: Operation, action: &Action, activity: &Activity) -> (String, &'static str) {
    use Operation as O;
    let Action { environment, subject, version, effect, .. } = action;
    let on_secret = |verb: &str, rest: String| secret_command(verb, environment, subject, &rest);
    let versions = |numbers: &[u64]| format!(" --versions {}", numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(","));
    let note_if_exposed = |numbers: &[u64]| {
        let is_exposed = activity.exposures.iter().any(|(key, exposure)| {
            numbers.contains(&key.version) && key.environment.as_str() == environment && exposure.path.as_str() == subject
        });
        if is_exposed { RESTORES_EXPOSED } else { "" }
    };
    match (effect, operation) {
        (Effect::Unchanged, _) => (String::new(), ""),
        (Effect::Derived(_), _) => (String::new(), "it ends with the grant"),
        (Effect::LastingToken(accessor), _) => (format!("holdfast token revoke {accessor}"), ""),
        (Effect::Overwrote(previous), _) => {
            (on_secret("secret rollback", format!(" v{previous}")), note_if_exposed(&[*previous]))
        }
        (Effect::Created, O::PolicyPut) => (format!("holdfast policy delete {}", shell_word(subject)), ""),
        (Effect::Created, O::RolePut) => (format!("holdfast role delete {}", shell_word(subject)), ""),
        (Effect::Created, _) => (on_secret("secret delete", versions(&[*version])), ""),
        (Effect::Versions(numbers), O::SecretDelete) => {
            (on_secret("secret undelete", versions(numbers)), note_if_exposed(numbers))
        }
        (Effect::Versions(numbers), O::SecretUndelete) => (on_secret("secret delete", versions(numbers)), ""),
        (Effect::Versions(_), _) => (String::new(), "destroyed values can only be restored from a snapshot"),
        (Effect::MovedTo(to), _) => {
            (secret_command("secret move", environment, to.as_str(), &format!(" {}", path(environment, subject))), "")
        }
        (Effect::Metadata(fields), _) => {
            let flags: Vec<_> = fields.iter().map(|(field, value)| format!(" --{field}={}", shell_word(value))).collect();
            (on_secret("secret metadata", flags.concat()), "")
        }
        (Effect::Changed, operation) => for_other_change(operation, action),
    }
}

fn for_other_change(operation: Operation, action: &Action) -> (String, &'static str) {
    use Operation as O;
    let named = |verb: &str, name: &str| (format!("holdfast {verb} {}", shell_word(name)), "");
    match operation {
        O::UserCreate => named("user delete", &action.subject),
        O::UserDisable => named("user enable", &action.subject),
        O::UserEnable => named("user disable", &action.subject),
        O::UserPassword => named("user password", &action.subject),
        O::MachineCreate => named("machine delete", action.subject.trim_start_matches("machine/")),
        O::EnvironmentSeal => named("env unseal", &action.environment),
        O::EnvironmentUnseal => named("env seal", &action.environment),
        O::ClusterDrain => named("cluster resume", action.subject.trim_start_matches("node-")),
        O::CredsCreate | O::SshPasswordCreate | O::CubbyholeWrite => (String::new(), "it ends with the grant"),
        O::BreakGlassEnd | O::RotationNow | O::RotationResume => (String::new(), "there is nothing to undo"),
        O::TokenRevoke | O::LeaseRevoke | O::PkiRevoke => {
            (String::new(), "a revocation is final: issue a new credential if one is needed")
        }
        _ => (String::new(), SEE_AUDIT_LOG),
    }
}

/// `holdfast VERB PATH REST -e ENVIRONMENT`. `rest` is empty or begins with a space.
pub(super) fn secret_command(verb: &str, environment: &str, secret: &str, rest: &str) -> String {
    format!("holdfast {verb} {}{rest} -e {environment}", path(environment, secret))
}

/// Quotes a secret's path. Prefixes `environment:` if the CLI would otherwise parse the path as a flag, or split it at a colon.
fn path(environment: &str, secret: &str) -> String {
    if secret.starts_with('-') || secret.contains(':') {
        shell_word(&format!("{environment}:{secret}"))
    } else {
        shell_word(secret)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stays_one_word_in_a_shell() {
        assert_eq!(shell_word("it's $(here)"), r"'it'\''s $(here)'");
        assert_eq!(shell_word(""), "''");
        assert_eq!(secret_command("put", "prod", "~x/y", ""), "holdfast put '~x/y' -e prod");
        assert_eq!(secret_command("put", "prod", "--all", ""), "holdfast put prod:--all -e prod");
    }
}
