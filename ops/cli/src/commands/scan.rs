//! `holdfast scan`: finds leaked secrets in files and Git history.

mod consent;
mod own;
mod report;

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand, ValueEnum};
use ops_scan::{BASELINE_FILE, Baseline, Confidence, RuleSet, Scanner, Source};
use serde_json::json;

use crate::{exit::Failure, output::table, settings::Session};

const EXAMPLES: &str = "\
Examples:
  holdfast scan                                   the current directory
  holdfast scan --staged                          what the next commit adds
  holdfast scan --range origin/main..HEAD --sarif scan.sarif
  holdfast scan --history
  holdfast scan --update-baseline                 accept the current findings
  kubectl logs orders | holdfast scan -
  holdfast scan --own -e production /var/log/app  also the values that the cluster stores

The exit code is 0 if nothing was found, 11 if secrets were found, and 9 if none were found but some input could not be read.
No output contains a value. To accept one finding, write `holdfast:allow` in a comment on its line.";

/// Scans files or Git history for secrets.
#[derive(Args)]
#[command(after_help = EXAMPLES, args_conflicts_with_subcommands = true)]
pub(crate) struct Scan {
    #[command(subcommand)]
    command: Option<Command>,
    /// Files and directories, or - for standard input. With --staged, --range or --history: the repository [default: .].
    #[arg(value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Scan what is staged for the next commit.
    #[arg(long, conflicts_with_all = ["range", "history"])]
    staged: bool,
    /// Scan what these commits add, such as origin/main..HEAD.
    #[arg(long, value_name = "COMMITS", conflicts_with = "history")]
    range: Option<String>,
    /// Scan every commit of every branch, tag and stash, including merges and deleted files.
    #[arg(long)]
    history: bool,
    /// For the pre-commit framework: scan what is staged during a commit, the commits of --from-ref, or else the given files.
    #[arg(long, conflicts_with_all = ["staged", "range", "history", "include_ignored", "update_baseline"])]
    pre_commit: bool,
    /// Leave out paths that match this pattern, such as vendor or '**/*.xz', besides those in .holdfast-scanignore. Repeatable.
    #[arg(long, value_name = "GLOB")]
    exclude: Vec<String>,
    /// Also scan directories that Git ignores. Ignored files, such as .env, are always scanned.
    #[arg(long, conflicts_with_all = ["staged", "range", "history"])]
    include_ignored: bool,
    /// Add the rules of this TOML file. Repeatable.
    #[arg(long, value_name = "FILE")]
    rules: Vec<PathBuf>,
    /// Report findings of at least this confidence.
    #[arg(long, value_name = "LEVEL", default_value = "medium")]
    min_confidence: Level,
    /// The file of accepted findings [default: .holdfast-baseline at the top of the repository].
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Add all findings to the baseline, and remove its unused entries.
    #[arg(long)]
    update_baseline: bool,
    /// Also write the report to this file as SARIF 2.1.0.
    #[arg(long, value_name = "FILE")]
    sarif: Option<PathBuf>,
    /// Also look for the values that are stored in the environment. Each one found is recorded and raises an alert. No text is sent.
    #[arg(long)]
    own: bool,
    /// With --own: only the secrets in this folder.
    #[arg(long, value_name = "FOLDER", requires = "own")]
    prefix: Option<String>,
}

#[derive(Subcommand)]
enum Command {
    /// Let --own look for values that Holdfast did not generate, or list these consents.
    Consent(consent::Consent),
    /// Install a Git pre-commit hook that refuses commits that add a secret.
    #[command(after_help = "Examples:\n  holdfast scan install-hook")]
    InstallHook,
    /// List the scanner's rules.
    #[command(after_help = "Examples:\n  holdfast scan list-rules\n  holdfast scan list-rules --rules our-rules.toml")]
    ListRules {
        /// Add the rules of this TOML file, and run their test cases. Repeatable.
        #[arg(long, value_name = "FILE")]
        rules: Vec<PathBuf>,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Level {
    /// Also wrong checksums, weak passwords, and random values with a vague name.
    Low,
    /// Also values that are recognized by their name or context.
    Medium,
    /// Only providers' formats and private keys.
    High,
}

impl Scan {
    /// Whether the command connects to the cluster. Local scans do not load connection settings, so they work even with a broken
    /// profile.
    pub(crate) fn needs_cluster(&self) -> bool {
        self.own || matches!(self.command, Some(Command::Consent(_)))
    }

    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match &self.command {
            Some(Command::Consent(consent)) => return consent.run(session).await,
            Some(Command::InstallHook) => return install_hook(session),
            Some(Command::ListRules { rules }) => return list_rules(session, rules),
            None => {}
        }
        let source = self.source()?;
        let (baseline_file, mut baseline) = self.open_baseline(&source)?;
        let mut scanner = self.scanner()?;
        let mut own = None;
        if self.own {
            let values = own::ExportedIndex::export(session, self.prefix.clone().unwrap_or_default()).await?;
            scanner = values.add_to(scanner);
            own = Some(values);
        }
        let mut report = scan_with_progress(session, scanner, &source);
        if self.update_baseline {
            let what = format!("cannot write {}", baseline_file.display());
            baseline.update(&source, &report).map_err(|why| Failure::usage(what, why.to_string(), "check its directory"))?;
            session.out.note(&format!("updated {}", baseline_file.display()));
        }
        baseline.apply(&source, &mut report);
        if let Some(own) = own {
            own.confirm(session, &mut report).await;
        }
        if let Some(file) = &self.sarif {
            let written = fs::write(file, format!("{:#}\n", ops_scan::sarif(&report)));
            written.map_err(|error| Failure::io(format!("cannot write {}", file.display()), &error))?;
        }
        report::show(session, &report)
    }

    fn source(&self) -> Result<Source, Failure> {
        if self.pre_commit {
            return Ok(ops_scan::pre_commit_source(&self.paths));
        }
        let paths = if self.paths.is_empty() { vec![PathBuf::from(".")] } else { self.paths.clone() };
        for path in paths.iter().filter(|path| *path != Path::new("-")) {
            fs::metadata(path).map_err(|error| Failure::io(format!("cannot scan {}", path.display()), &error))?;
        }
        if !self.staged && !self.history && self.range.is_none() {
            return Ok(Source::Paths(paths));
        }
        match (paths.as_slice(), &self.range) {
            ([repository], Some(range)) if repository.is_dir() => Ok(Source::Range(repository.clone(), range.clone())),
            ([repository], None) if repository.is_dir() && self.staged => Ok(Source::Staged(repository.clone())),
            ([repository], None) if repository.is_dir() => Ok(Source::History(repository.clone())),
            _ => Err(Failure::usage(
                "cannot scan these paths",
                "--staged, --range and --history scan one whole repository",
                "name its directory, and leave out files with --exclude",
            )),
        }
    }

    fn open_baseline(&self, source: &Source) -> Result<(PathBuf, Baseline), Failure> {
        let root = source.project_root();
        let file = self.baseline.clone().unwrap_or_else(|| root.join(BASELINE_FILE));
        let what = format!("cannot read the baseline {}", file.display());
        if self.baseline.is_some() && !self.update_baseline {
            fs::metadata(&file).map_err(|error| Failure::io(&what, &error).hint("create it with --update-baseline"))?;
        }
        let baseline = if self.baseline.is_some() { Baseline::open(&file, &root) } else { Baseline::of_project(source) };
        let baseline = baseline.map_err(|why| Failure::usage(what, why.to_string(), "correct the file"))?;
        Ok((file, baseline))
    }

    fn scanner(&self) -> Result<Scanner, Failure> {
        let confidence = match self.min_confidence {
            Level::Low => Confidence::Low,
            Level::Medium => Confidence::Medium,
            Level::High => Confidence::High,
        };
        let scanner = build_tested_scanner(read_rules(&self.rules)?)?
            .with_min_confidence(confidence)
            .with_ignored_directories(self.include_ignored);
        let scanner = self.exclude.iter().try_fold(scanner, |scanner, glob| scanner.excluding(glob));
        scanner.map_err(|why| Failure::usage("cannot use --exclude", why.to_string(), "correct the pattern"))
    }
}

fn scan_with_progress(session: &Session, scanner: Scanner, source: &Source) -> ops_scan::Report {
    let bar = session.out.progress(0, "scanning");
    let progress = bar.clone();
    let scanner = scanner.with_progress(move |done, total| {
        progress.set_length(total);
        progress.set_position(done);
    });
    let report = scanner.scan(source);
    bar.finish_and_clear();
    report
}

fn read_rules(files: &[PathBuf]) -> Result<RuleSet, Failure> {
    let mut rules = RuleSet::builtin();
    for file in files {
        let what = format!("cannot use the rules in {}", file.display());
        rules.add_file(file).map_err(|why| Failure::usage(what, why.to_string(), "correct the file"))?;
    }
    Ok(rules)
}

/// Builds a scanner and runs its rules' test cases, because a broken rule could silently miss secrets.
fn build_tested_scanner(rules: RuleSet) -> Result<Scanner, Failure> {
    let scanner = Scanner::new(rules);
    let failures: Vec<String> = ops_scan::test_rules(&scanner, false, 0).iter().map(ToString::to_string).collect();
    if failures.is_empty() {
        return Ok(scanner);
    }
    let next = "correct the rule or the case. Words and placeholders are found only with check = \"none\"";
    Err(Failure::usage("a rule fails its test cases", failures.join("; "), next))
}

fn list_rules(session: &Session, files: &[PathBuf]) -> Result<(), Failure> {
    let rules = read_rules(files)?;
    let rows: Vec<[String; 2]> = rules.descriptions().into_iter().map(|(id, name)| [id.to_owned(), name.to_owned()]).collect();
    build_tested_scanner(rules)?;
    let list: Vec<_> = rows.iter().map(|[rule, description]| json!({ "rule": rule, "description": description })).collect();
    session.out.show(&json!({ "rules": list }), |out| table::rows(out, &["RULE", "DESCRIPTION"], rows))
}

fn install_hook(session: &Session) -> Result<(), Failure> {
    let to_failure = |why: ops_scan::Error| {
        Failure::usage("cannot install the hook", why.to_string(), "run this in a Git repository without another pre-commit hook")
    };
    let path = ops_scan::install_hook(Path::new(".")).map_err(to_failure)?.display().to_string();
    session.out.done(&json!({ "hook": path }), &format!("{path} now scans every commit"))
}
