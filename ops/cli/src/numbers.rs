//! Parses version numbers and the ids of promotions, alerts and nodes, including the forms in which they are displayed.

/// Parses a version: `3`, or `v3` as in tables and errors.
pub(crate) fn parse_version(text: &str) -> Result<u64, String> {
    let text = text.trim();
    let digits = text.strip_prefix(['v', 'V']).unwrap_or(text);
    match digits.parse() {
        Ok(0) => Err("versions start at 1; omit the number for the newest".to_owned()),
        parsed => parsed.map_err(|_| "write the number of a version, such as 3 or v3".to_owned()),
    }
}

/// Splits the journal's notation `db/password@v2` into path and version.
pub(crate) fn split_version(text: &str) -> Option<(&str, u64)> {
    let (path, version) = text.rsplit_once("@v")?;
    version.parse().ok().map(|version| (path, version))
}

/// Parses an id: `12`, or `promotion-12`, `alert-12` or `node-12` as in audit records.
pub(crate) fn parse_id(text: &str) -> Result<u64, String> {
    let digits = text.trim_start_matches(|ch: char| ch.is_ascii_lowercase()).trim_start_matches(['-', ' ', '#']);
    digits.parse().ok().filter(|number| *number > 0).ok_or_else(|| "write its number, such as 12".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_taken_as_they_are_shown() {
        for text in ["3", "v3", "V3", " v3"] {
            assert_eq!(parse_version(text), Ok(3));
        }
        for text in ["12", "promotion-12", "promotion 12", "alert-12", "node-12", "#12"] {
            assert_eq!(parse_id(text), Ok(12));
        }
        for bad in ["", "v", "newest", "1.2", "-1", "0", "v0"] {
            assert!(parse_version(bad).is_err(), "{bad}");
        }
        for bad in ["promotion", "promotion-x", "0"] {
            assert!(parse_id(bad).is_err(), "{bad}");
        }
    }
}
