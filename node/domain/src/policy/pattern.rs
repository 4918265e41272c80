//! The path patterns of native policy rules.

use crate::ids::{bad_name_redacted, check_segment};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// A path pattern: `db/password`, `db/+/password` (any one segment), `db/*` (any suffix), or `*`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathPattern {
    /// The pattern without its final `*`.
    stem: String,
    /// Whether it ended in `*`.
    open: bool,
    /// Whether a segment is `+`. If not, a plain string comparison is enough.
    wild: bool,
}

impl PathPattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// If it is too long, or has a `*` before its end, or an empty or invalid segment.
    pub fn parse(text: &str) -> Result<PathPattern, Rejection> {
        let invalid = |why: &str| Rejection::from(bad_name_redacted("path pattern", text, why));
        if text.is_empty() || text.len() > limits::PATH_BYTES_MAX {
            return Err(invalid("use 1 to 512 bytes; * matches every path"));
        }
        if text.ends_with('/') {
            return Err(invalid("to match everything below a folder, end the pattern with /*, as in app/*"));
        }
        let (stem, open) = text.strip_suffix('*').map_or((text, false), |stem| (stem, true));
        let mut segments = stem.split('/').peekable();
        while let Some(segment) = segments.next() {
            let is_glob = open && segments.peek().is_none();
            if segment == "+" || (is_glob && segment.is_empty()) {
                continue;
            }
            if segment.contains('*') {
                return Err(invalid("* is allowed only at the end; use + to match one segment, as in app/+/db"));
            }
            check_segment(segment).map_err(invalid)?;
        }
        Ok(PathPattern { stem: stem.to_owned(), open, wild: stem.split('/').any(|segment| segment == "+") })
    }

    /// The pattern `*`, which matches every path.
    #[must_use]
    pub fn every() -> PathPattern {
        PathPattern { stem: String::new(), open: true, wild: false }
    }

    /// A display-only pattern with this unparsed text.
    pub(crate) fn verbatim(text: &str) -> PathPattern {
        PathPattern { stem: text.to_owned(), open: false, wild: false }
    }

    /// The pattern without its final `*`.
    pub(super) fn stem(&self) -> &str {
        &self.stem
    }

    /// Whether it ended in `*`.
    pub(super) fn ends_with_star(&self) -> bool {
        self.open
    }

    /// The pattern with `folder` prepended. The folder must end in `/`.
    pub(super) fn with_prefix(&self, folder: &str) -> PathPattern {
        PathPattern { stem: format!("{folder}{}", self.stem), open: self.open, wild: self.wild }
    }

    /// Whether `path` matches.
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        if self.wild {
            return self.matches_by_segment(path);
        }
        if self.open { path.starts_with(&self.stem) } else { path == self.stem }
    }

    /// Whether the last segment is `+`, without a final `*`.
    pub(super) fn ends_with_any_segment(&self) -> bool {
        !self.open && self.stem.rsplit('/').next() == Some("+")
    }

    /// Whether `path` names a whole collection, and a final `+` matches each of its items. Such a path is empty or ends in `/`,
    /// like `entity/`.
    pub(super) fn matches_collection(&self, path: &str) -> bool {
        let is_collection = path.is_empty() || path.ends_with('/');
        is_collection && self.ends_with_any_segment() && self.matches(&format!("{path}x"))
    }

    /// Whether every path that starts with `prefix` matches.
    #[must_use]
    pub fn matches_all_under(&self, prefix: &str) -> bool {
        self.open && self.matches(prefix)
    }

    /// Whether some path that starts with `prefix` could match.
    #[must_use]
    pub fn matches_some_under(&self, prefix: &str) -> bool {
        let mut wanted = self.stem.split('/').peekable();
        let mut found = prefix.split('/').peekable();
        while let Some(candidate) = found.next() {
            let Some(segment) = wanted.next() else { return false };
            // The last segment of a prefix may be partial, and so may that of a pattern before its `*`.
            let is_partial = found.peek().is_none();
            let is_glob = self.open && wanted.peek().is_none();
            let is_match = segment == "+"
                || segment == candidate
                || (is_partial && segment.starts_with(candidate))
                || (is_glob && candidate.starts_with(segment));
            if !is_match || is_glob {
                return is_match;
            }
        }
        true
    }

    /// Whether some path matches both patterns.
    #[must_use]
    pub fn overlaps(&self, other: &PathPattern) -> bool {
        let mut left = self.stem.split('/').peekable();
        let mut right = other.stem.split('/').peekable();
        loop {
            let (this, that) = match (left.next(), right.next()) {
                (Some(this), Some(that)) => (this, that),
                (None, None) => return true,
                _ => return false,
            };
            // The segment before a final `*` may be partial, and anything may follow it.
            let this_glob = self.open && left.peek().is_none();
            let that_glob = other.open && right.peek().is_none();
            let is_match = this == "+"
                || that == "+"
                || this == that
                || (this_glob && that.starts_with(this))
                || (that_glob && this.starts_with(that));
            if !is_match || this_glob || that_glob {
                return is_match;
            }
        }
    }

    fn matches_by_segment(&self, path: &str) -> bool {
        let mut found = path.split('/');
        let mut wanted = self.stem.split('/').peekable();
        while let Some(segment) = wanted.next() {
            let Some(candidate) = found.next() else { return false };
            let is_glob = self.open && wanted.peek().is_none();
            let is_match = match segment {
                // Before a `*`, it also matches an empty segment.
                "+" => is_glob || !candidate.is_empty(),
                segment => segment == candidate || (is_glob && candidate.starts_with(segment)),
            };
            if !is_match {
                return false;
            }
        }
        self.open || found.next().is_none()
    }
}

impl std::fmt::Display for PathPattern {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}{}", self.stem, if self.open { "*" } else { "" })
    }
}
