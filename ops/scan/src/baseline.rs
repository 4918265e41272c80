//! Findings that were accepted. An entry is a path, a rule and a hash of the value, and never a position or a commit.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use crate::{
    error::Error,
    project,
    report::{Finding, Report},
    scanner::Source,
    settings_file,
};

/// The name of the baseline at the top of a repository.
pub const BASELINE_FILE: &str = ".holdfast-baseline";
const HEADER: &str = "# Findings that `holdfast scan` accepts: fingerprint, rule and path.";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    path: String,
    rule: String,
    fingerprint: String,
}

impl Entry {
    fn parse(line: &str) -> Option<Entry> {
        let (fingerprint, rest) = line.split_once(char::is_whitespace)?;
        let (rule, path) = rest.trim_start().split_once(char::is_whitespace)?;
        let entry =
            Entry { path: path.trim_start().to_owned(), rule: rule.to_owned(), fingerprint: fingerprint.to_ascii_lowercase() };
        (fingerprint.len() == 32 && fingerprint.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(entry)
    }

    fn line(&self) -> String {
        format!("{} {} {}", self.fingerprint, self.rule, self.path)
    }
}

/// A baseline file.
pub struct Baseline {
    file: PathBuf,
    /// Paths in the file are relative to this directory.
    root: PathBuf,
    comments: Vec<String>,
    entries: BTreeSet<Entry>,
}

impl Baseline {
    /// Reads the file; if there is none, the baseline is empty. `root` is the top of the repository, or else the file's directory.
    ///
    /// # Errors
    /// If the file cannot be read, or a line is not an entry or a comment.
    pub fn open(file: &Path, root: &Path) -> Result<Baseline, Error> {
        Baseline::parse(file, root, file.exists().then(|| settings_file::read(file)).transpose()?)
    }

    /// Reads [`BASELINE_FILE`] at the top of the source's project. In a bare repository it is read from the newest scanned commit
    /// of a range, or else from `HEAD`.
    ///
    /// # Errors
    /// As [`Baseline::open`].
    pub fn of_project(source: &Source) -> Result<Baseline, Error> {
        let root = source.project_root();
        let range = if let Source::Range(_, range) = source { Some(range.as_str()) } else { None };
        Baseline::parse(&root.join(BASELINE_FILE), &root, project::read(&root, range, BASELINE_FILE)?)
    }

    fn parse(file: &Path, root: &Path, text: Option<String>) -> Result<Baseline, Error> {
        let text = text.unwrap_or_else(|| HEADER.to_owned());
        let root = root.canonicalize().unwrap_or_else(|_| root.to_owned());
        let mut baseline = Baseline { file: file.to_owned(), root, comments: Vec::new(), entries: BTreeSet::new() };
        for (index, line) in text.lines().map(str::trim).enumerate().filter(|(_, line)| !line.is_empty()) {
            if line.starts_with('#') {
                baseline.comments.push(line.to_owned());
                continue;
            }
            let why = if line.starts_with("<<<<<<<") {
                "a merge conflict is not resolved"
            } else {
                "expected a fingerprint, a rule and a path"
            };
            baseline.entries.insert(Entry::parse(line).ok_or_else(|| Error(format!("line {}: {why}", index + 1)))?);
        }
        Ok(baseline)
    }

    /// Removes the accepted findings from the report, and lists the entries that this scan shows to be unused.
    pub fn apply(&self, source: &Source, report: &mut Report) {
        report.unused_baseline = self.unused(source, report).iter().map(Entry::line).collect();
        let count = report.findings.len();
        report.findings.retain(|finding| !self.entries.contains(&self.entry(source, finding)));
        report.summary.baselined += (count - report.findings.len()) as u64;
    }

    /// Adds the report's findings, removes unused entries, and writes the file. Comments are kept at its top.
    ///
    /// # Errors
    /// If the file cannot be written. The old one is then unchanged.
    pub fn update(&mut self, source: &Source, report: &Report) -> Result<(), Error> {
        let found: Vec<Entry> = report.findings.iter().map(|finding| self.entry(source, finding)).collect();
        self.entries = &self.entries - &self.unused(source, report);
        self.entries.extend(found);
        let text: String =
            self.comments.iter().cloned().chain(self.entries.iter().map(Entry::line)).map(|line| line + "\n").collect();
        let temporary = self.file.with_added_extension(format!("{}.tmp", std::process::id()));
        fs::write(&temporary, text).and_then(|()| fs::rename(&temporary, &self.file)).map_err(|error| Error(error.to_string()))
    }

    /// Entries without a finding, among the paths that were scanned in full.
    fn unused(&self, source: &Source, report: &Report) -> BTreeSet<Entry> {
        let scanned: Vec<String> = match source {
            Source::Paths(paths) => paths.iter().map(|path| self.portable(source, &path.to_string_lossy())).collect(),
            Source::History(_) if report.complete => vec![String::new()],
            _ => Vec::new(),
        };
        let skipped: Vec<String> = report.skipped.iter().map(|skipped| self.portable(source, &skipped.path)).collect();
        let covers = |parents: &[String], path: &str| {
            let is_below =
                |parent: &String| path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '!']));
            parents.iter().any(|parent| parent.is_empty() || is_below(parent))
        };
        let found: BTreeSet<Entry> = report.findings.iter().map(|finding| self.entry(source, finding)).collect();
        self.entries
            .difference(&found)
            .filter(|entry| covers(&scanned, &entry.path) && !covers(&skipped, &entry.path))
            .cloned()
            .collect()
    }

    fn entry(&self, source: &Source, finding: &Finding) -> Entry {
        let path = self.portable(source, &finding.path);
        let entry = Entry { path, rule: finding.rule.clone(), fingerprint: finding.fingerprint.clone() };
        if self.entries.contains(&entry) { entry } else { self.misdecoded_entry(&entry).unwrap_or(entry) }
    }

    fn misdecoded_entry(&self, entry: &Entry) -> Option<Entry> {
        let spellings = crate::stored::misdecoded_paths(&entry.path);
        spellings.map(|path| Entry { path, ..entry.clone() }).find(|stored| self.entries.contains(stored))
    }

    /// The path as the file has it, whatever the working directory is.
    fn portable(&self, source: &Source, path: &str) -> String {
        let mut ends = [path.len()].into_iter().chain(path.match_indices('!').map(|(at, _)| at));
        let relative = |end: usize| {
            let file = Path::new(&path[..end]).canonicalize().ok()?;
            Some(format!("{}{}", file.strip_prefix(&self.root).unwrap_or(&file).display(), &path[end..]))
        };
        let resolved = if matches!(source, Source::Paths(_)) { ends.find_map(relative) } else { None };
        resolved.as_deref().unwrap_or(path).trim().replace(char::is_control, "?")
    }
}
