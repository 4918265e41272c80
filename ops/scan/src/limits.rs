//! Every bound of the scanner. The manual's table of limits repeats them.

/// New bytes that are searched at once.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;
/// Context kept on each side of a chunk's edge, and so the longest secret that is always found whole.
pub(crate) const CONTEXT_BYTES: usize = 16 << 10;
/// Encodings within encodings.
pub(crate) const DECODE_DEPTH: usize = 3;
/// Levels of nesting in a YAML or JSON document.
pub(crate) const DOCUMENT_DEPTH: usize = 32;
/// Marks of sensitive attributes that are followed in one Terraform resource.
pub(crate) const SENSITIVE_ATTRIBUTES: usize = 256;
/// Archives within archives. A `.tar.gz` is two levels.
pub(crate) const ARCHIVE_DEPTH: usize = 6;
/// Members of one file's archives, at all levels.
pub(crate) const ARCHIVE_MEMBERS: u64 = 100_000;
/// A file may expand to this many bytes, plus `EXPANSION_RATIO` times its size.
pub(crate) const EXPANSION_BYTES: u64 = 32 << 20;
pub(crate) const EXPANSION_RATIO: u64 = 100;
/// The size that is assumed for a stream when its expansion limit is computed.
pub(crate) const STREAM_BYTES: u64 = 10 << 20;
/// A zip archive that is not a file of its own is read into memory, because its directory is at its end.
pub(crate) const NESTED_ZIP_BYTES: u64 = 32 << 20;
/// A long name or extended header in a tar archive.
pub(crate) const TAR_HEADER_BYTES: u64 = 64 << 10;
/// Objects that are requested from git at once. Their ids fit into the smallest pipe, so the request never blocks.
pub(crate) const OBJECT_REQUESTS: usize = 60;
/// Findings in one scan. The scan stops there, and is incomplete.
pub(crate) const FINDINGS: usize = 100_000;
/// A rule file or a baseline.
pub(crate) const SETTINGS_BYTES: u64 = 32 << 20;
/// The `!` in a path, from its end, at which a baseline of 0.5.0 may have misread a zip member's name. Each costs a copy of the path.
pub(crate) const MEMBER_STARTS: usize = 32;
/// A pattern of paths.
pub(crate) const GLOB_BYTES: usize = 4096;
/// A compiled expression.
pub(crate) const REGEX_BYTES: usize = 4 << 20;
