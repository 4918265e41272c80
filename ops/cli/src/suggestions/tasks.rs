//! Finds the everyday task that an unknown command or flag is about.
//!
//! Users guess many spellings for one task: `example`, `--keys-only`, `gen-sample`. So a task has keywords instead of
//! spellings, and a guess matches if it, or one of its words, is a keyword.

/// The commands whose unknown flags may be about these tasks.
const EVERYDAY_COMMANDS: &str = "get put set create ls list rm edit diff copy run exec export import init check template history";

struct Task {
    /// Singular words that mean this task, as a command or as a flag of an everyday command.
    keywords: &'static str,
    /// Commands, and words that mean this task only as their flags.
    flags: (&'static str, &'static str),
    /// Completes "in holdfast, use …".
    advice: &'static str,
}

/// Earlier tasks take precedence.
const TASKS: &[Task] = &[
    Task {
        keywords: "example sample skeleton scaffold",
        flags: ("export", "key name only-name no-value omit-value without-value empty blank template redact mask"),
        advice: "`holdfast check --write-example`, which writes the names of the project's variables to .env.example",
    },
    Task {
        keywords: "personal local override private mine",
        flags: ("put set create", "user me"),
        advice: "a line NAME=value in .holdfast.local.env, which overrides a variable only in your checkout",
    },
    Task {
        keywords: "link ln symlink alias aliases ref reference interpolate interpolation expand derive computed composed",
        flags: ("put set create run exec", "compose map rename from"),
        advice: "a line such as NAME = \"${OTHER_NAME}\" below [variables] in .holdfast.toml, which composes or renames \
                 variables",
    },
    Task {
        keywords: "require required mandatory ensure assert expect need",
        flags: ("run exec", "strict must missing"),
        advice: "`holdfast init --require NAME`. Then `holdfast run` and `holdfast check` fail if that variable is missing",
    },
    Task {
        keywords: "validate verify doctor lint missing preflight",
        flags: ("run exec", "check dry-run"),
        advice: "`holdfast check`, which lists what the project lacks in an environment",
    },
    Task {
        keywords: "shared common inherit include extend",
        flags: ("init", "import parent base"),
        advice: "`holdfast init FOLDER --shared OTHER_FOLDER`, which gives a project the secrets of another folder too. \
                 To write a shared secret, name its full path",
    },
    Task {
        keywords: "inject render envsubst subst substitute tpl",
        flags: ("template run exec", "i in input template"),
        advice: "`holdfast template FILE --out FILE`. The template names a value as {{ variable(\"NAME\") }} or \
                 {{ secret(\"PATH\") }}",
    },
    Task {
        keywords: "share send one-time onetime",
        flags: ("get", "once wrap"),
        advice: "`holdfast get PATH --wrap-ttl 1h -o raw`, which prints a single-use token. The recipient gives it to \
                 `holdfast unwrap -`",
    },
    Task {
        keywords: "mcp ai llm assistant copilot",
        flags: ("", ""),
        advice: "`holdfast token create --names-only` for a tool that may see names but no values. Holdfast has no MCP server",
    },
    Task {
        keywords: "log changelog activity blame recent who",
        flags: ("ls list diff", "since changed modified author"),
        advice: "`holdfast history NAME` for one secret, `holdfast history FOLDER/ --since 1d` for who changed what, or \
                 `holdfast audit query` for the audit log",
    },
    Task {
        keywords: "clone fork branch duplicate",
        flags: ("", ""),
        advice: "`holdfast env create NAME --from ENVIRONMENT`, if you may create environments. To change values only in your \
                 checkout, write them to .holdfast.local.env",
    },
    Task {
        keywords: "offline cache fallback",
        flags: ("", ""),
        advice: "`holdfast session start`. Then `holdfast run` uses the session's cache while the cluster is unreachable",
    },
    Task {
        keywords: "direnv envrc hook activate eval load",
        flags: ("export", "shell sh bash zsh export"),
        advice: "`holdfast export --variables`, which prints lines that a shell reads after `set -a`, or \
                 `holdfast run -- COMMAND`",
    },
    Task {
        keywords: "bash sh zsh subshell",
        flags: ("run exec", "c command cmd script"),
        advice: "`holdfast run -- sh -c 'COMMAND'`. The single quotes keep your own shell from expanding the variables",
    },
    Task {
        keywords: "mount tmpfile tempfile",
        flags: ("run exec", "file"),
        advice: "`holdfast run --file NAME -- COMMAND`, which sets NAME to the path of a temporary file with its value",
    },
    Task { keywords: "download dump dotenv", flags: ("get", "all"), advice: "`holdfast export --out .env`" },
    Task { keywords: "upload", flags: ("", ""), advice: "`holdfast import FILE`" },
    Task {
        keywords: "var variable printenv which where explain origin",
        flags: ("ls list", "source resolved effective"),
        advice: "`holdfast ls`. In a project, it shows each variable and where it comes from",
    },
    Task {
        keywords: "switch checkout",
        flags: ("get put set ls list run exec export check", "config"),
        advice: "`-e NAME` or HOLDFAST_ENV to choose the environment. The default is `environment` in .holdfast.toml",
    },
    Task { keywords: "leak", flags: ("", ""), advice: "`holdfast scan`" },
    Task { keywords: "gen generate random", flags: ("", ""), advice: "`holdfast put NAME --generate 32`" },
];

/// What was typed, in lower case and without leading dashes.
#[derive(Clone, Copy)]
pub(super) enum Guess<'a> {
    Command(&'a str),
    Flag { command: &'a str, flag: &'a str },
}

impl Guess<'_> {
    /// The advice for the task that the whole guess names.
    pub(super) fn advice(self) -> Option<&'static str> {
        self.find(&[self.text()])
    }

    /// The advice for the task that one of its words names. This is less certain than a correction of a typo.
    pub(super) fn advice_for_part(self) -> Option<&'static str> {
        // `--no-cache` does not ask for a cache.
        let words = Vec::from_iter(self.text().split('-'));
        self.find(&words).filter(|_| !words.contains(&"no"))
    }

    fn text(&self) -> &str {
        match self {
            Guess::Command(text) | Guess::Flag { flag: text, .. } => text,
        }
    }

    fn find(self, words: &[&str]) -> Option<&'static str> {
        let has_any = |list: &str| words.iter().any(|word| has(list, word) || has(list, word.trim_end_matches('s')));
        let task = TASKS.iter().find(|task| match self {
            Guess::Command(_) => has_any(task.keywords),
            Guess::Flag { command, .. } => {
                (has(EVERYDAY_COMMANDS, command) && has_any(task.keywords))
                    || (has(task.flags.0, command) && has_any(task.flags.1))
            }
        });
        task.map(|task| task.advice)
    }
}

/// The advice for a flag such as `--no-local` or `--skip-overrides`.
pub(super) fn advice_against_override(command: &str, flag: &str) -> Option<&'static str> {
    let has_any = |list: &str| flag.split('-').any(|word| has(list, word.trim_end_matches('s')));
    let is_meant = has_any("no skip without ignore disable") && has_any("local personal override");
    (is_meant && has("run exec export get ls list check template", command)).then_some(
        "to go without the personal override, rename .holdfast.local.env or comment out its lines. To keep your shell's \
         variables, use `holdfast run --preserve-env`",
    )
}

fn has(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|listed| listed == word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli;

    #[test]
    fn a_keyword_belongs_to_one_task_and_is_no_command() {
        let root = cli::command_with_aliases();
        let mut seen = std::collections::BTreeSet::new();
        for keyword in TASKS.iter().flat_map(|task| task.keywords.split(' ')) {
            assert!(seen.insert(keyword) && root.find_subcommand(keyword).is_none(), "{keyword}");
        }
    }

    #[test]
    fn any_spelling_of_a_task_leads_to_its_command() {
        for (line, tip) in [
            ("export --keys-only", "check --write-example"),
            ("gen-example", "check --write-example"),
            ("put A --personal", ".holdfast.local.env"),
            ("secrets set A --local-only", ".holdfast.local.env"),
            ("run --no-local -- true", "rename .holdfast.local.env"),
            ("export --skip-overrides", "rename .holdfast.local.env"),
            ("run --no-override -- true", "--preserve-env"),
            ("put --shared A", "use the secret's full path"),
            ("link A B", "[variables]"),
            ("secret aliases", "[variables]"),
            ("run --require A -- true", "init --require"),
            ("run --command true", "sh -c"),
            ("run --as-file A -- true", "run --file"),
            ("inject -i a -o b", "template FILE"),
            ("share A", "--wrap-ttl"),
            ("export --format shell", "export --variables"),
            ("mcp", "--names-only"),
            ("logs", "--since 1d"),
            ("env clone a b", "env create"),
        ] {
            let words = std::iter::once("holdfast").chain(line.split(' ')).map(Into::into);
            let message = cli::parse(words).err().unwrap_or_else(|| panic!("{line} is understood")).to_string();
            assert!(message.contains(tip), "{line}: {message}");
        }
    }
}
