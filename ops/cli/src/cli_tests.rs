//! The command line itself: well formed, and every example in it is one that works.

use super::*;

#[path = "reference_tests.rs"]
mod reference;

#[test]
fn the_tree_is_well_formed() {
    command().debug_assert();
    command_with_aliases().debug_assert();
}

#[test]
fn a_command_is_the_same_alone_as_in_the_whole_tree() {
    fn described(command: &clap::Command) -> Vec<String> {
        let own = command.get_arguments().map(|argument| format!("{} {argument:?}", command.get_name()));
        own.chain(command.get_subcommands().flat_map(described)).collect()
    }
    for whole in command().get_subcommands() {
        let part = partial_command(&["holdfast".into(), whole.get_name().into()]);
        assert_eq!(part.find_subcommand(whole.get_name()).map(described), Some(described(whole)));
        // The commands about the program itself are declared together.
        let is_grouped = <crate::commands::program::Command as clap::Subcommand>::has_subcommand(whole.get_name());
        assert_eq!(part.get_subcommands().count(), if is_grouped { 4 } else { 1 });
    }
}

#[test]
fn a_path_behind_an_equal_sign_may_begin_with_a_tilde() {
    let matches = command().try_get_matches_from(["holdfast", "audit", "export", "--out=~/journal"]).unwrap();
    let export = matches.subcommand_matches("audit").and_then(|audit| audit.subcommand_matches("export")).unwrap();
    assert_eq!(export.get_one::<PathBuf>("out"), Some(&std::env::home_dir().unwrap().join("journal")));
}

/// Every visible command with its full name.
fn commands() -> Vec<(String, clap::Command)> {
    let mut root = command_with_aliases();
    root.build();
    let mut waiting = vec![("holdfast".to_owned(), root)];
    let mut found = Vec::new();
    while let Some((name, command)) = waiting.pop() {
        let below = command.get_subcommands().filter(|child| child.get_name() != "help" && !child.is_hide_set());
        let below = below.map(|child| (format!("{name} {}", child.get_name()), child.clone()));
        waiting.extend(below);
        found.push((name, command));
    }
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    found
}

fn examples(command: &clap::Command) -> Vec<String> {
    help::AfterHelp::from_command(command).examples.into_iter().map(|(line, _)| line).collect()
}

/// Renders the `--help` of a command, by its full name, for a terminal of this width.
fn help_at(width: usize) -> impl Fn(&str) -> String {
    let mut root = help::for_help(command_with_aliases()).term_width(width);
    root.build();
    move |name| {
        let command = name.split(' ').skip(1).fold(&root, |command, word| command.find_subcommand(word).unwrap());
        command.clone().render_long_help().to_string()
    }
}

/// The arguments of each `holdfast …` in a line of shell.
fn invocations(line: &str) -> Vec<Vec<String>> {
    let parts = line.split(['|', '>', '(', ')']).map(str::trim).filter(|part| part.starts_with("holdfast "));
    parts.map(words).collect()
}

fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    for sign in text.chars() {
        match (sign, quote) {
            (sign, Some(open)) if sign == open => quote = None,
            ('\'' | '"', None) => quote = Some(sign),
            (' ', None) => words.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
            _ => word.push(sign),
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    words
}

#[test]
fn every_example_in_the_help_is_understood() {
    let mut count = 0;
    let mut tree = command_with_aliases();
    for (name, command) in commands() {
        for line in examples(&command) {
            for arguments in invocations(&line) {
                // A link is shortened in the help; here it has its length.
                let arguments = arguments.iter().map(|argument| match argument.split_once(':') {
                    Some((seq, link)) if link.ends_with('…') => format!("{seq}:{}", "0".repeat(64)),
                    _ => argument.clone(),
                });
                if let Err(error) = tree.try_get_matches_from_mut(arguments) {
                    panic!("{name}: `{line}` is not understood:\n{error}");
                }
                count += 1;
            }
        }
    }
    assert!(count > 60, "only {count} examples were found");
}

#[test]
fn every_example_can_be_pasted_from_a_narrow_terminal() {
    let help = help_at(50);
    for (name, command) in commands().iter().filter(|(_, command)| !examples(command).is_empty()) {
        let shown = help(name);
        let block = shown.split_once("Examples:\n").unwrap().1.split("\n\n").next().unwrap().replace("\\\n", "");
        let pasted: Vec<_> = block.lines().filter(|line| !line.trim().starts_with('#')).collect();
        assert!(pasted.iter().map(|line| words(line)).eq(examples(command).iter().map(|line| words(line))), "{shown}");
        for line in pasted {
            let unquoted: String = line.split('\'').step_by(2).collect();
            assert!(line.contains("holdfast") && !unquoted.contains(['?', '*', '`']), "{name}: a shell misreads `{line}`");
        }
    }
}

#[test]
fn the_short_help_fits_one_screen_and_names_only_commands() {
    let tree = command_with_aliases();
    for line in ["holdfast", "holdfast -h", "holdfast -e qa"] {
        let help = parse(words(line).into_iter().map(Into::into)).err().unwrap().to_string();
        assert!(help.lines().count() < 24 && help.lines().all(|line| line.len() <= 80), "{help}");
        let named =
            help.lines().filter_map(|line| line.strip_prefix("  ")?.split("  ").next()).flat_map(|names| names.split(", "));
        for name in named {
            assert!(tree.find_subcommand(&words(name)[0]).is_some(), "{name}");
        }
    }
}

#[test]
fn every_command_that_does_something_shows_an_example() {
    let plain = ["holdfast version", "holdfast exit-codes"];
    for (name, command) in commands() {
        if !command.is_subcommand_required_set() && !plain.contains(&name.as_str()) {
            assert!(!examples(&command).is_empty(), "{name} has no example");
        }
    }
}

#[test]
fn a_document_is_imported_whatever_it_is_called() {
    let parsed = |line: &str| parse(words(line).into_iter().map(Into::into)).map(|cli| cli.command);
    let is_import = |line: &str| matches!(parsed(line), Ok(Command::Import(_)));
    assert!(is_import("holdfast import .env") && is_import("holdfast import ./vault --format json --skip-existing"));
    assert!(is_import("holdfast import vault --dry-run") && is_import("holdfast import --format json vault"));
    assert!(parsed("holdfast import").is_err() && parsed("holdfast import vault --format json").is_err());
}

#[test]
fn everything_says_what_it_is_for() {
    for (name, command) in commands() {
        assert!(command.get_about().is_some(), "{name} has no description");
        for argument in command.get_arguments() {
            assert!(argument.get_help().is_some(), "{name}: {} has no help", argument.get_id());
        }
    }
}

#[test]
fn no_argument_takes_a_token_or_a_value() {
    for (name, command) in commands() {
        for argument in command.get_arguments() {
            let id = argument.get_id().as_str();
            // The one exception warns each time that it is used.
            let is_exception = name == "holdfast secret create" && id == "value";
            assert!(is_exception || !["token", "value", "password", "secret"].contains(&id), "{name} takes {id}");
        }
    }
}

#[test]
fn the_tree_of_commands_is_the_one_that_is_documented() {
    let names: Vec<_> = commands().into_iter().map(|(name, _)| name).collect();
    insta::assert_snapshot!(names.join("\n"));
}

#[test]
fn the_help_of_a_command_reads_as_it_should() {
    let help = help_at(100);
    for name in ["holdfast", "holdfast secret put", "holdfast audit verify", "holdfast exit-codes"] {
        insta::assert_snapshot!(name.replace(' ', "-"), help(name));
    }
}

#[test]
fn the_help_of_a_command_lists_its_own_options_first_and_names_the_connection_options() {
    let shown = |line: &str| parse(words(line).into_iter().map(Into::into)).err().unwrap().to_string();
    for line in ["holdfast secret put --help", "holdfast put -h", "holdfast help secret put", "holdfast put --addr x --help"] {
        let help = shown(line);
        let places = ["--if-absent", "--env <NAME>", "--ca-file", "Examples:"].map(|text| help.find(text).unwrap());
        assert!(places.is_sorted() && !help.contains("HOLDFAST_CA_FILE"), "{line}: {help}");
    }
    assert!(shown("holdfast --help").contains("HOLDFAST_CA_FILE"));
}

#[test]
fn every_command_is_in_exactly_one_group_of_the_help() {
    let root = command_with_aliases();
    let mut all: Vec<_> = root.get_subcommands().filter(|command| !command.is_hide_set()).map(clap::Command::get_name).collect();
    let mut grouped: Vec<_> = help::GROUPS.iter().flat_map(|(_, names)| names.split(' ')).collect();
    all.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, all);
}

#[test]
fn pages_and_completions_are_made_for_every_command() {
    let folder = tempfile::tempdir().unwrap();
    clap_mangen::generate_to(manual_command(), folder.path()).unwrap();
    let pages = std::fs::read_dir(folder.path()).unwrap().count();
    assert!(pages >= commands().len(), "{pages} pages");
    let mut script = Vec::new();
    clap_complete::generate(clap_complete::Shell::Bash, &mut command_with_aliases(), "holdfast", &mut script);
    assert!(String::from_utf8(script).unwrap().contains("audit"));
}

#[test]
fn a_blank_behind_a_comma_is_no_part_of_what_follows() {
    for (line, list, expected) in [
        ("holdfast secret search --tag 'billing, critical'", "tags", ["billing", "critical"]),
        ("holdfast token create ci --policy 'deploy , read'", "policies", ["deploy", "read"]),
        ("holdfast run --only 'A, B' -- true", "only", ["A", "B"]),
    ] {
        let matches = command().try_get_matches_from(words(line)).unwrap();
        let mut found = &matches;
        while let Some((_, inner)) = found.subcommand() {
            found = inner;
        }
        let read: Vec<_> = found.get_many::<String>(list).unwrap().collect();
        assert_eq!(read, expected, "{line}");
    }
}

#[test]
fn a_variable_that_is_set_to_nothing_counts_as_not_set() {
    for is_empty in [true, false] {
        let argument = ignore_empty_env(Arg::new("a").env("HOLDFAST_A"), |name| name == "HOLDFAST_A" && is_empty);
        assert_eq!(argument.get_env().is_none(), is_empty);
    }
}

#[test]
fn quotes_passed_through_by_docker_are_stripped_from_settings() {
    let settings =
        ["--addr=\"https://a:1,https://b:1\"", "--ca-file='/ca.pem'", "--env=\"qa\"", "--timeout=\"30s\"", "--output=\"json\""];
    let arguments = ["holdfast"].into_iter().chain(settings).chain(["ls"]);
    let Cli { globals, .. } = parse(arguments.map(Into::into)).unwrap();
    assert_eq!(globals.addr, ["https://a:1", "https://b:1"]);
    assert_eq!(globals.ca_file, Some(PathBuf::from("/ca.pem")));
    assert_eq!((globals.environment.as_deref(), globals.output), (Some("qa"), Some(crate::output::Format::Json)));
    assert_eq!(globals.timeout, Some(std::time::Duration::from_secs(30)));
}

#[test]
fn a_survivor_is_recovered_whatever_profile_the_variables_name() {
    let with_profile = |line: &str| {
        let line = format!("holdfast --profile-file /nowhere/client.toml {line}");
        session(&parse(words(&line).into_iter().map(Into::into)).unwrap())
    };
    assert!(with_profile("operator recover --server-config /etc/holdfast/holdfast.toml").is_ok());
    assert!(with_profile("operator status").is_err());
}
