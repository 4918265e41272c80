//! The options of a scan, and where it starts.

use std::{
    io::Read,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicUsize},
};

use crate::{
    content::Worker,
    detector::Detector,
    error::Error,
    files,
    glob::Globs,
    history::{self, Selection},
    inputs,
    limits::{FINDINGS, STREAM_BYTES},
    matcher::Matcher,
    project,
    report::{Confidence, Report},
    rules::RuleSet,
    workers::{Job, Progress},
};

/// What to scan.
#[derive(Clone, Debug)]
pub enum Source {
    /// Files and directories. `-` is standard input.
    Paths(Vec<PathBuf>),
    /// What the index of this repository adds to the parents of the next commit.
    Staged(PathBuf),
    /// What the commits of a range, such as `main..HEAD`, add to this repository.
    Range(PathBuf, String),
    /// Every commit that a reference of this repository reaches.
    History(PathBuf),
}

impl Source {
    /// The top of the repository of the first path. Without one, it is that directory, or the working directory for a file.
    pub fn project_root(&self) -> PathBuf {
        project::root(match self {
            Source::Paths(paths) => paths.first().map_or(Path::new("."), PathBuf::as_path),
            Source::Staged(repository) | Source::Range(repository, _) | Source::History(repository) => repository,
        })
    }
}

/// Finds secrets.
pub struct Scanner {
    pub(crate) matcher: Matcher,
    min_confidence: Confidence,
    excluded: Globs,
    include_ignored: bool,
    progress: Option<Box<Progress>>,
}

impl Scanner {
    /// A scanner that reports findings of medium and high confidence.
    pub fn new(rules: RuleSet) -> Scanner {
        let matcher = Matcher::new(rules);
        Scanner {
            matcher,
            min_confidence: Confidence::Medium,
            excluded: Globs::default(),
            include_ignored: false,
            progress: None,
        }
    }

    /// Adds a search that runs beside the rules.
    pub fn with_detector(mut self, detector: Arc<dyn Detector>) -> Scanner {
        self.matcher.detectors.push(detector);
        self
    }

    /// Findings below this confidence are only counted.
    pub fn with_min_confidence(self, min_confidence: Confidence) -> Scanner {
        Scanner { min_confidence, ..self }
    }

    /// Whether to enter directories that Git ignores. Ignored files elsewhere, such as `.env`, are always scanned.
    pub fn with_ignored_directories(self, include_ignored: bool) -> Scanner {
        Scanner { include_ignored, ..self }
    }

    /// `progress` gets the number of files that are done, and of all files.
    pub fn with_progress(self, progress: impl Fn(u64, u64) + Send + Sync + 'static) -> Scanner {
        Scanner { progress: Some(Box::new(progress)), ..self }
    }

    /// Leaves out paths that match a pattern with `*`, `**` and `?`.
    ///
    /// # Errors
    /// If the pattern is empty or uses other syntax.
    pub fn excluding(mut self, glob: &str) -> Result<Scanner, Error> {
        self.excluded.add(glob).map(|()| self)
    }

    /// Scans on all cores. Whatever could not be read is in the report, which is then not complete.
    pub fn scan(&self, source: &Source) -> Report {
        let mut report = Report::default();
        let excluded = &self.excluded;
        let mut objects =
            |repository: &PathBuf, selection| (history::list(repository, selection, excluded, &mut report), repository.clone());
        let (listed, repository) = match source {
            Source::Paths(paths) => (files::list(paths, excluded, self.include_ignored, &mut report), source.project_root()),
            Source::Staged(repository) => objects(repository, Selection::Staged),
            Source::Range(repository, range) => objects(repository, Selection::Range(range)),
            Source::History(repository) => objects(repository, Selection::All),
        };
        self.run(|job| {
            inputs::scan(job, &repository, &listed, &mut report);
            report
        })
    }

    /// Scans one stream as if it were a file at `path`.
    pub fn scan_reader(&self, path: &str, mut reader: impl Read) -> Report {
        self.run(|job| {
            let mut worker = Worker::default();
            worker.scan(job, path, STREAM_BYTES, &mut reader, None);
            worker.report
        })
    }

    fn run(&self, scan: impl FnOnce(&Job<'_>) -> Report) -> Report {
        let matcher = &self.matcher;
        let min_confidence = self.min_confidence;
        let progress = self.progress.as_deref();
        let job = Job { matcher, min_confidence, progress, findings: AtomicUsize::new(0) };
        let mut report = scan(&job);
        if job.is_full() {
            report.fail("(remaining input)", format!("the scan stopped after {FINDINGS} matches"));
        }
        report.finish()
    }
}
