//! What to do next when a command has failed: the way on for what the command is about.

use clap::Subcommand;

use crate::{
    commands::Command,
    exit::{Exit, Failure},
};

/// Commands that are about secrets.
const SECRETS: [&str; 13] =
    ["template", "agent", "session", "secret", "get", "put", "ls", "rm", "run", "import", "export", "watch", "wrap"];

/// How the server words the denials of protection. Stored records are recognized by the same words, so they never change.
const RESTRICTIONS: [&str; 2] = ["the principal is suspended", "the limit on distinct secrets is reached"];

/// How the server words conflicts and missing things that are not about a version or a name, each with what helps.
const CAUSES: [(&str, &str); 7] = [
    (" is sealed: run holdfast env unseal ", "ask an administrator to unseal the environment with `holdfast env unseal`"),
    (" is sealed: it was sealed ", "ask an administrator, who sees the cause with `holdfast protect list`"),
    (" is pulled from store ", "change the secret in its store; `holdfast route list` shows which folders are pulled"),
    (" is in the folder of pull route ", "create the secret in the store, or choose a path outside the route's folder"),
    (" is stale: store ", "`holdfast route status` shows the store's error; reads work again once the store confirms the value"),
    (" does not exist: the journal has records ", "`holdfast audit query` shows the number of each record"),
    ("the journal has no checkpoint yet", "run `holdfast audit checkpoint` without --latest to sign the first one"),
];

const UNKNOWN_PERSON: &str = "check the name with `holdfast user list` and `holdfast entity list`; people with single sign-on or LDAP are \
                              known after their first login";

/// The failure of `holdfast NOUN …`: where nothing better is known, the advice is about that. `token` says what helps with the token.
pub(crate) fn given(failure: Failure, noun: &str, token: impl FnOnce() -> String) -> Failure {
    if failure.exit == Exit::NotFound && failure.why().starts_with("person ") {
        return failure.next(UNKNOWN_PERSON);
    }
    let is_restricted = RESTRICTIONS.iter().any(|words| failure.why().contains(*words));
    let cause = CAUSES.into_iter().find(|cause| failure.why().contains(cause.0));
    if let (Exit::Conflict | Exit::NotFound, Some((_, advice))) = (failure.exit, cause) {
        return failure.or_next(|_| advice.to_owned());
    }
    let is_untrusted = failure.why().contains("the server's certificate is not signed by");
    failure.or_next(|exit| match exit {
        Exit::Unavailable if is_untrusted => {
            "check the address, and give the certificate of the server's CA with --ca-file or HOLDFAST_CA_FILE".to_owned()
        }
        Exit::Denied if is_restricted => {
            "another policy does not help: ask an administrator, who sees the cause with `holdfast alert list`".to_owned()
        }
        Exit::NotAuthenticated if !["login", "unwrap"].contains(&noun) => token(),
        _ => after(exit, noun),
    })
}

/// Whether `holdfast NOUN list` shows what there is. Secrets have commands of their own for that.
fn is_listed(noun: &str) -> bool {
    let has_list = |noun: &clap::Command| noun.find_subcommand("list").is_some();
    !SECRETS.contains(&noun)
        && Command::augment_subcommands(clap::Command::new("holdfast")).find_subcommand(noun).is_some_and(has_list)
}

/// What usually helps after this exit code of `holdfast NOUN …`; the noun is empty where it is not known.
fn after(exit: Exit, noun: &str) -> String {
    match exit {
        Exit::NotFound if SECRETS.contains(&noun) => {
            "run `holdfast ls` to see what exists, or choose another environment with -e".to_owned()
        }
        Exit::Denied if noun == "break-glass" => {
            "`holdfast break-glass profile list` shows who may request and approve; they must use their own `holdfast login`"
                .to_owned()
        }
        Exit::NotFound | Exit::Conflict if ["route", "store"].contains(&noun) => {
            "`holdfast store list` and `holdfast route list` show what exists, and `route status` shows its state".to_owned()
        }
        Exit::NotFound | Exit::Conflict if is_listed(noun) => format!("run `holdfast {noun} list` to see what exists"),
        Exit::NotFound | Exit::Conflict if noun == "rotate" => {
            "`holdfast rotate schedules` lists the schedules, and `rotate status` shows each secret's progress".to_owned()
        }
        Exit::NotAuthenticated if noun == "login" => {
            "check the name, the password and the code; too many failures lock a user out temporarily".to_owned()
        }
        Exit::NotAuthenticated if noun == "unwrap" => {
            "ask the sender for a new wrapping token, and tell them that this one failed".to_owned()
        }
        Exit::Conflict | Exit::Partial if noun == "import" => {
            "--overwrite adds a new version to existing secrets, and --skip-existing leaves them unchanged".to_owned()
        }
        Exit::Conflict if SECRETS.contains(&noun) => {
            "`holdfast secret history PATH` shows its versions; then retry with the version that you expect".to_owned()
        }
        Exit::Conflict if noun == "cluster" => "`holdfast cluster status` shows the members; then try again".to_owned(),
        Exit::Usage if !noun.is_empty() => format!("`holdfast {noun} --help` shows its usage"),
        _ => exit.advice().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_is_about_what_the_command_is_about() {
        assert!(after(Exit::Conflict, "env").contains("holdfast env list"));
        assert!(after(Exit::Conflict, "promote").contains("holdfast promote list"));
        assert!(after(Exit::Conflict, "snapshot").contains("holdfast snapshot list"));
        assert!(after(Exit::Conflict, "secret").contains("history"));
        assert!(
            after(Exit::NotFound, "lease").contains("holdfast lease list") && after(Exit::NotFound, "key") == "check the name"
        );
        for exit in [Exit::Conflict, Exit::Partial] {
            assert!(after(exit, "import").contains("--overwrite") && after(exit, "import").contains("--skip-existing"));
        }
        assert!(after(Exit::NotAuthenticated, "token").contains("holdfast login"));
        assert!(!after(Exit::NotAuthenticated, "login").contains("HOLDFAST_TOKEN"));
    }

    #[test]
    fn an_unknown_person_gets_the_same_advice_from_every_command() {
        let failure = Failure::new(Exit::NotFound, "cannot list it", "person anna does not exist").next("run `holdfast ls`");
        assert!(given(failure, "lease", String::new).to_string().contains("holdfast entity list"));
    }

    #[test]
    fn only_a_conflict_of_versions_gets_the_advice_about_versions() {
        for (why, words) in [
            ("environment production is sealed: run holdfast env unseal production", "next: ask an administrator to unseal"),
            ("rds/main v1 is stale: store aws last confirmed it 90 s ago", "next: `holdfast route status`"),
            ("db/a is at v2, not v1", "next: `holdfast secret history PATH`"),
        ] {
            let said = given(Failure::new(Exit::Conflict, "cannot use it", why), "get", String::new).to_string();
            assert!(said.contains(words), "{said}");
        }
    }
}
