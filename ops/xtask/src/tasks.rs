//! The commands `test` and `bless`. Both call `ops/test.sh`, so that they share its build.

use std::{fs, io, path::Path, process::Command};

use crate::{manual, workspace::Workspace};

/// Runs the tests that the arguments of `cargo xtask test` select.
pub(crate) fn test(root: &Path, words: &[String]) -> io::Result<bool> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let arguments = match words.as_slice() {
        [] => vec!["quick"],
        ["all"] => vec![],
        ["server"] => vec!["unit"],
        ["area"] => return Err(io::Error::other("name one area, as in `cargo xtask test area ssh`")),
        ["server" | "area", names @ ..] | names => [&["--no-phases"], names].concat(),
    };
    Ok(test_script(root).args(arguments).status()?.success())
}

/// Regenerates the golden files and the generated pages of the manual from the current code.
pub(crate) fn bless(out: &mut impl io::Write) -> io::Result<bool> {
    let workspace = Workspace::load().map_err(io::Error::other)?;
    let settings = [("HOLDFAST_BLESS", "1"), ("INSTA_UPDATE", "always")];
    if !test_script(&workspace.root).arg("golden").envs(settings).status()?.success() {
        return Ok(false);
    }
    for page in manual::pages(&workspace).map_err(|finding| io::Error::other(finding.to_string()))? {
        if workspace.text_of(page.path).as_deref() != Some(&page.text) {
            fs::write(workspace.root.join(page.path), page.text)?;
            writeln!(out, "wrote {}", page.path)?;
        }
    }
    writeln!(out, "review `git diff` before you commit: lines from a released version must not change")?;
    Ok(true)
}

fn test_script(root: &Path) -> Command {
    let mut command = Command::new(root.join("ops/test.sh"));
    command.current_dir(root);
    // `cargo run` sets these variables for this package. Build scripts that depend on them would run again.
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}
