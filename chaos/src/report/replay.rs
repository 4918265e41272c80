//! Builds the shell command that repeats a run.

use crate::{
    nemesis::{START, STOP},
    options::{DEFAULT_ENVIRONMENT, RunOptions},
    plan::PlanDuration,
};

/// The shell variables that replace the stop and start commands, which may contain a token.
const HOOKS: [(&str, &str); 2] = [(STOP, "EXEC_STOP"), (START, "EXEC_START")];

/// Includes every option that affects the run.
pub(super) fn of(options: &RunOptions) -> String {
    let mut words = vec!["holdfast-chaos".to_owned(), "run".to_owned(), options.name.clone()];
    let mut option =
        |name: &str, value: Option<String>| words.extend(value.into_iter().flat_map(|value| [name.to_owned(), value]));
    option("--seed", Some(options.seed.to_string()));
    option("--for", Some(PlanDuration(options.duration).to_string()));
    option("--holdfastd", options.binary_argument.as_ref().map(|path| path.display().to_string()));
    option("--attach", options.attach.as_ref().map(|path| path.display().to_string()));
    let needs_environment = options.attach.is_some() || options.environment != DEFAULT_ENVIRONMENT;
    option("--environment", needs_environment.then(|| options.environment.clone()));
    let flags = [("--strict", options.strict), ("--i-know-this-is-not-production", options.attach.is_some())];
    words.extend(flags.into_iter().filter(|(_, given)| *given).map(|(flag, _)| flag.to_owned()));
    let mut line = words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
    let given = [&options.hooks.stop, &options.hooks.start];
    let given: Vec<(&str, &str)> =
        HOOKS.into_iter().zip(given).filter(|(_, given)| given.is_some()).map(|(hook, _)| hook).collect();
    for (flag, variable) in &given {
        line.push_str(&format!(" {flag} \"${variable}\""));
    }
    let set: Vec<String> = given.iter().map(|(flag, variable)| format!("{variable} to the command of {flag}")).collect();
    if !set.is_empty() {
        line.push_str(&format!(" # set {} first: they are not shown, because they may contain a token", set.join(" and ")));
    }
    line
}

/// Quotes a word for the shell, if necessary.
fn quoted(word: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_./:=@%+,".contains(character);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{nemesis::Hooks, plan::Plan};

    fn smoke_options() -> RunOptions {
        RunOptions::of_plan("smoke", Plan::find("smoke").unwrap())
    }

    #[test]
    fn a_local_run_is_repeated_by_its_plan_and_seed() {
        assert_eq!(of(&smoke_options()), "holdfast-chaos run smoke --seed 7 --for 40s");
    }

    #[test]
    fn every_option_is_repeated_and_hook_commands_are_redacted() {
        let options = RunOptions {
            attach: Some("my cluster/client.toml".into()),
            environment: "staging".into(),
            hooks: Hooks { stop: Some("curl -H 'Token: hfs.secret'".into()), start: Some("ssh {host} start".into()) },
            strict: true,
            ..smoke_options()
        };
        let expected = r#"holdfast-chaos run smoke --seed 7 --for 40s --attach 'my cluster/client.toml' --environment staging --strict --i-know-this-is-not-production --exec-stop "$EXEC_STOP" --exec-start "$EXEC_START" # set EXEC_STOP to the command of --exec-stop and EXEC_START to the command of --exec-start first: they are not shown, because they may contain a token"#;
        assert_eq!(of(&options), expected);
    }

    #[test]
    fn a_custom_server_and_environment_are_included() {
        let options = RunOptions { binary_argument: Some("old/holdfastd".into()), environment: "test".into(), ..smoke_options() };
        assert!(of(&options).ends_with("--holdfastd old/holdfastd --environment test"));
    }
}
