//! Reads the scanner's own files: rules, baselines and ignore patterns.

use std::{fs::File, io::Read, path::Path};

use crate::{error::Error, limits::SETTINGS_BYTES};

/// Returns the text with LF line endings.
pub(crate) fn read(path: &Path) -> Result<String, Error> {
    read_from(&mut File::open(path).map_err(|error| Error(error.to_string()))?)
}

/// As `read`, from a stream.
pub(crate) fn read_from(source: &mut dyn Read) -> Result<String, Error> {
    let mut bytes = Vec::new();
    source.take(SETTINGS_BYTES + 1).read_to_end(&mut bytes).map_err(|error| Error(error.to_string()))?;
    if bytes.len() as u64 > SETTINGS_BYTES {
        return Err(Error(format!("the file is larger than {} MiB", SETTINGS_BYTES >> 20)));
    }
    let text = proto_text::decode(&bytes).map_err(|error| Error(error.to_string()))?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}
