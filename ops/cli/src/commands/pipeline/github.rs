//! Hands secrets to the later steps of a GitHub Actions job, after the runner was told to mask them.

use std::{
    collections::BTreeSet,
    fmt::Write as _,
    fs::OpenOptions,
    io::Write as _,
    path::{Path, PathBuf},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use zeroize::Zeroizing;

use super::{step::Secrets, store};
use crate::{
    exit::Failure,
    masking::{VALUE_BYTES_MIN, encodings},
    output::Output,
};

/// Where `base64` and `openssl` wrap their output. The runner looks at one line at a time.
const BASE64_COLUMNS: [usize; 2] = [76, 64];
/// The last line of wrapped base64 may be little more than padding.
const BASE64_LINE_MIN: usize = 8;

const RUNNER_FILES: [&str; 4] = ["GITHUB_ENV", "GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STATE"];

/// The runner's files for the current step.
pub(super) struct Files {
    variables: PathBuf,
    outputs: Option<PathBuf>,
}

impl Files {
    pub(super) fn find() -> Result<Files, Failure> {
        let path = |name| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
        // Elsewhere, the commands that mask the values would print them.
        let variables = path("GITHUB_ENV").filter(|_| path("GITHUB_ACTIONS").is_some());
        let elsewhere = || {
            Failure::usage("cannot export to GitHub Actions", "this is not a step of a GitHub job", "use `holdfast pipeline run`")
        };
        Ok(Files { variables: variables.ok_or_else(elsewhere)?, outputs: path("GITHUB_OUTPUT") })
    }

    pub(super) fn export(&self, out: &Output, secrets: &Secrets, run: u64) -> Result<(), Failure> {
        let mut assignments = Zeroizing::new(String::new());
        for (name, value) in secrets.variables.iter() {
            let next = "leave it out with --only, and give it to one step with `holdfast pipeline run`";
            if store::locates_the_run(name) || name.starts_with("HOLDFAST_") || RUNNER_FILES.contains(&name) {
                return Err(Failure::usage(format!("cannot export {name}"), "it would change how later steps work", next));
            }
            let text = std::str::from_utf8(value)
                .map_err(|_| Failure::usage(format!("cannot export {name}"), "its value is not text", next))?;
            // Random, so that no value can end itself early and set another variable.
            let delimiter = format!("holdfast_{}", uuid::Uuid::new_v4().simple());
            let _ = writeln!(assignments, "{name}<<{delimiter}\n{text}\n{delimiter}");
        }
        out.raw(mask_commands(&secrets.masked).as_bytes())?;
        append(&self.variables, &assignments)?;
        self.outputs.as_ref().map_or(Ok(()), |file| append(file, &format!("run-id={run}\n")))
    }
}

/// One command for each form that fits on a line. The runner would mask every line of a longer one, even a lone `{`.
fn mask_commands(values: &[Zeroizing<Vec<u8>>]) -> Zeroizing<String> {
    let mut forms = BTreeSet::new();
    for value in values.iter().filter(|value| value.len() >= VALUE_BYTES_MIN) {
        forms.extend(encodings::all(value).into_iter().filter_map(|form| String::from_utf8(form).ok()));
        for encoded in [STANDARD.encode(value), STANDARD.encode([value.as_slice(), b"\n"].concat())] {
            let lines = BASE64_COLUMNS.into_iter().flat_map(|columns| encoded.as_bytes().chunks(columns));
            forms.extend(
                lines.filter(|line| line.len() >= BASE64_LINE_MIN).map(|line| String::from_utf8_lossy(line).into_owned()),
            );
        }
    }
    // A runner may decode an escaped %0A twice, and then never finds the whole form.
    let escaped_lines = |form: &String| ["%0D", "%0d", "%0a"].iter().fold(form.clone(), |form, end| form.replace(end, "%0A"));
    let pieces = forms.iter().map(escaped_lines).flat_map(|form| form.split("%0A").map(str::to_owned).collect::<Vec<_>>());
    // Indentation, encoded, is no secret.
    forms.extend(pieces.filter(|piece| piece.replace("%20", "").trim_matches('+').len() >= VALUE_BYTES_MIN).collect::<Vec<_>>());
    let mut forms: Vec<_> =
        forms.into_iter().filter(|form| form.trim().len() >= VALUE_BYTES_MIN && !form.contains(['\n', '\r'])).collect();
    // A runner that replaces them in order must not cut a long form in two with a short one.
    forms.sort_by_key(|form| std::cmp::Reverse(form.len()));
    let mut commands = Zeroizing::new(String::new());
    for form in forms {
        let _ = writeln!(commands, "::add-mask::{}", form.replace('%', "%25"));
    }
    commands
}

fn append(path: &Path, text: &str) -> Result<(), Failure> {
    let written = OpenOptions::new().append(true).open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))
}
