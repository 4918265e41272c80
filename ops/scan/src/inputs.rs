//! The list of inputs that every scan mode produces, and the one function that scans it.
//!
//! Findings depend only on an input's content and its path in the project, so the modes cannot disagree about a file.

use std::{
    collections::{HashMap, HashSet},
    fs::File,
    io, mem,
    path::{Path, PathBuf},
};

use crate::{
    content::Worker,
    git::ObjectReader,
    lfs::LfsStore,
    limits::STREAM_BYTES,
    report::{Finding, Report, Skipped},
    workers::Job,
};

/// One file to report on.
pub(crate) struct Input {
    pub(crate) version: Version,
    /// The path in reports, if it differs from the version's: as the user named it.
    pub(crate) display_path: Option<String>,
    /// The path in SARIF, if it differs from the one in reports.
    pub(crate) repository_path: Option<String>,
    pub(crate) commit: Option<String>,
    /// Earlier versions. Their secrets are not reported, so that a commit may edit or move a file with an old one.
    pub(crate) parents: Vec<Version>,
}

/// Content at a path.
pub(crate) struct Version {
    /// Relative to the top of the project.
    pub(crate) path: String,
    pub(crate) content: Content,
}

/// Where the bytes are.
pub(crate) enum Content {
    Stdin,
    File(PathBuf),
    Object(String),
}

impl Version {
    fn object(&self) -> Option<&str> {
        match &self.content {
            Content::Object(id) => Some(id),
            Content::Stdin | Content::File(_) => None,
        }
    }
}

/// Scans the inputs, which are ordered oldest first. Git objects are read from `repository`.
pub(crate) fn scan(job: &Job<'_>, repository: &Path, inputs: &[Input], report: &mut Report) {
    let current = Outcomes::of(job, repository, inputs.iter().map(|input| &input.version), report);
    let notable = || inputs.iter().enumerate().filter_map(|(index, input)| Some((input, current.at(index)?)));
    let earlier = Outcomes::of(job, repository, notable().flat_map(|(input, _)| &input.parents), &mut Report::default());
    let mut parent_indices = 0..;
    let mut reported = HashSet::new();
    for (input, outcome) in notable() {
        let parents = parent_indices.by_ref().take(input.parents.len()).filter_map(|index| earlier.at(index));
        let old: HashSet<_> = parents.flat_map(|parent| &parent.findings).map(|old| (&old.path, &old.fingerprint)).collect();
        let file = input.display_path.as_ref().unwrap_or(&input.version.path);
        let blob = input.version.object();
        for finding in &outcome.findings {
            let identity = (&finding.path, &finding.fingerprint);
            if !old.contains(&identity) && (blob.is_none() || reported.insert((file, identity))) {
                report.findings.push(Finding {
                    path: format!("{file}{}", finding.path),
                    file: input.repository_path.as_ref().unwrap_or(file).clone(),
                    member: finding.path.strip_prefix('!').map(str::to_owned),
                    commit: input.commit.clone(),
                    blob: blob.map(str::to_owned),
                    ..finding.clone()
                });
            }
        }
        report
            .skipped
            .extend(outcome.skipped.iter().map(|part| Skipped { path: format!("{file}{}", part.path), ..part.clone() }));
    }
}

/// What one version contains. Paths hold only the part within an archive.
struct Outcome {
    findings: Vec<Finding>,
    skipped: Vec<Skipped>,
}

/// The outcomes of a list of versions. A Git object is read once for each file type that its paths have.
struct Outcomes {
    /// For each version, the index of the equivalent one that was read.
    representatives: Vec<usize>,
    /// Only those that are not empty.
    by_index: HashMap<usize, Outcome>,
}

impl Outcomes {
    fn of<'a>(job: &Job<'_>, repository: &Path, versions: impl Iterator<Item = &'a Version>, totals: &mut Report) -> Outcomes {
        let mut representatives = Vec::new();
        let mut distinct = Vec::new();
        let mut seen = HashMap::new();
        for (index, version) in versions.enumerate() {
            let first =
                version.object().map_or(index, |id| *seen.entry((id, job.matcher.file_type(&version.path))).or_insert(index));
            representatives.push(first);
            distinct.extend((first == index).then_some((index, version)));
        }
        drop(seen);
        // Versions of one file are deltas of each other, so this order finds their bases in git's cache.
        distinct.reverse();
        distinct.sort_by_key(|&(_, version)| &version.path);
        let lfs = LfsStore::of(repository);
        let readers = job.run(&distinct, |reader: &mut Reader, &(index, version), following| {
            let following = following.iter().filter_map(|(_, version)| version.object());
            if let Err(error) = reader.read(job, repository, &lfs, version, following) {
                reader.worker.report.fail(&version.path, error.to_string());
            }
            reader.keep_outcome(index, &version.path);
        });
        let mut by_index = HashMap::new();
        for reader in readers {
            totals.merge(reader.worker.report);
            by_index.extend(reader.outcomes);
        }
        Outcomes { representatives, by_index }
    }

    fn at(&self, index: usize) -> Option<&Outcome> {
        self.by_index.get(&self.representatives[index])
    }
}

/// The state of one thread.
#[derive(Default)]
struct Reader {
    worker: Worker,
    objects: Option<ObjectReader>,
    outcomes: Vec<(usize, Outcome)>,
}

impl Reader {
    fn read<'a>(
        &mut self,
        job: &Job<'_>,
        repository: &Path,
        lfs: &LfsStore<'_>,
        Version { path, content }: &'a Version,
        following: impl Iterator<Item = &'a str>,
    ) -> io::Result<()> {
        match content {
            Content::Stdin => self.worker.scan(job, path, STREAM_BYTES, &mut io::stdin().lock(), None),
            Content::File(file) => self.read_file(job, path, file)?,
            Content::Object(id) => {
                let mut objects = self.objects.take().map_or_else(|| ObjectReader::start(repository), Ok)?;
                objects.read(id, following, |size, content| self.worker.scan(job, path, size, content, None))?;
                self.objects = Some(objects);
            }
        }
        if let Some(id) = self.worker.lfs_object.take() {
            match lfs.file(&id) {
                Some(file) => self.read_file(job, path, &file)?,
                None => self.worker.report.omit(path, "the content is in Git LFS; run `git lfs fetch --all`"),
            }
        }
        Ok(())
    }

    fn read_file(&mut self, job: &Job<'_>, path: &str, file: &Path) -> io::Result<()> {
        let file = File::open(file)?;
        let size = Some(file.metadata()?).filter(|metadata| metadata.is_file()).map(|metadata| metadata.len());
        self.worker.scan(job, path, size.unwrap_or(STREAM_BYTES), &mut &file, size.and(Some(&file)));
        Ok(())
    }

    fn keep_outcome(&mut self, index: usize, path: &str) {
        let mut findings = mem::take(&mut self.worker.report.findings);
        let mut skipped = mem::take(&mut self.worker.report.skipped);
        let paths = findings.iter_mut().map(|one| &mut one.path).chain(skipped.iter_mut().map(|one| &mut one.path));
        paths.for_each(|whole| whole.replace_range(..path.len(), ""));
        if !findings.is_empty() || !skipped.is_empty() {
            self.outcomes.push((index, Outcome { findings, skipped }));
        }
    }
}
