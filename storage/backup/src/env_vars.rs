//! Environment variables, with the quirks of Docker, Compose and Kubernetes.

/// The prefix of the S3 variables. `HOLDFAST_S3_ACCESS_KEY_ID` is like `AWS_ACCESS_KEY_ID`, but applies only to the backup store.
pub(crate) const S3_PREFIX: &str = "HOLDFAST_S3_";
pub(crate) const AZURE_PREFIX: &str = "HOLDFAST_AZURE_";
pub(crate) const GCS_PREFIX: &str = "HOLDFAST_GCS_";

/// Whether a variable configures an object store.
#[must_use]
pub fn is_store_variable(name: &str) -> bool {
    [S3_PREFIX, AZURE_PREFIX, GCS_PREFIX].iter().any(|prefix| name.starts_with(prefix))
}

/// Whether a variable looks like a Kubernetes service link. A Service called `holdfast-node-1` gives every container in its
/// namespace `HOLDFAST_NODE_1_SERVICE_HOST`, `…_SERVICE_PORT`, `…_PORT`, `…_PORT_7100_TCP` and more.
#[must_use]
pub fn is_service_link(name: &str) -> bool {
    let is_port = |rest: &str| rest.is_empty() || rest.starts_with('_');
    let markers = ["_SERVICE_PORT", "_PORT"];
    name.ends_with("_SERVICE_HOST")
        || markers.iter().any(|marker| name.rsplit_once(marker).is_some_and(|(_, rest)| is_port(rest)))
}

/// Strips surrounding whitespace and quotes. A Windows file leaves a carriage return, and `docker run --env-file` keeps the
/// quotes.
#[must_use]
pub fn trim_value(text: &str) -> &str {
    let text = text.trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote));
    unquoted.unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_around_a_value_are_not_part_of_it() {
        for (text, meant) in
            [("\"s3://bucket/x\"\r", "s3://bucket/x"), ("'/data'", "/data"), ("\"\"", ""), ("\"", "\""), ("it's", "it's")]
        {
            assert_eq!(trim_value(text), meant);
        }
    }
}
