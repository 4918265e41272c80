//! What a file's path says about the values in it.

#[rustfmt::skip]
const SOURCE_EXTENSIONS: &[&str] = &[
    "rs", "py", "js", "jsx", "mjs", "cjs", "ts", "tsx", "go", "java", "kt", "scala", "cs", "c", "h", "cc", "cpp", "hpp", "m", "swift",
    "rb", "php", "pl", "lua", "dart", "ex", "exs", "zig", "proto",
];
const TEST_WORDS: &[&str] = &["test", "tests", "testdata", "spec", "fixture", "fixtures", "vectors", "benches"];

/// The kind of file that a text comes from.
#[derive(Clone, Copy, Default)]
pub(crate) struct Origin {
    /// A value without quotes is usually an expression there.
    pub(crate) is_source_code: bool,
    /// Hex values are usually test vectors there, and simple passwords are made up.
    pub(crate) is_test: bool,
}

impl Origin {
    /// `path` is relative to the project, because the directories above it say nothing about the file.
    pub(crate) fn of(path: &str) -> Origin {
        let is_source_code = path.rsplit_once('.').is_some_and(|(_, extension)| SOURCE_EXTENSIONS.contains(&extension));
        let mut words = path.split(|sign: char| !sign.is_ascii_alphabetic());
        Origin { is_source_code, is_test: words.any(|word| TEST_WORDS.iter().any(|known| word.eq_ignore_ascii_case(known))) }
    }
}
