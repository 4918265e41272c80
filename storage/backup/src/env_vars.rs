//! Variables of the environment, as Docker, Compose and Kubernetes hand them to a program.

/// How the names of the variables of an object store begin: `HOLDFAST_S3_ACCESS_KEY_ID` is for the store what `AWS_ACCESS_KEY_ID` is for everything.
pub(crate) const S3_VARIABLES: &str = "HOLDFAST_S3_";
pub(crate) const AZURE_VARIABLES: &str = "HOLDFAST_AZURE_";
pub(crate) const GCS_VARIABLES: &str = "HOLDFAST_GCS_";

/// Whether a variable configures an object store.
#[must_use]
pub fn is_store_variable(name: &str) -> bool {
    [S3_VARIABLES, AZURE_VARIABLES, GCS_VARIABLES].iter().any(|prefix| name.starts_with(prefix))
}

/// Whether a variable is one that Kubernetes makes. A Service called `holdfast-node-1` gives every container beside it
/// `HOLDFAST_NODE_1_SERVICE_HOST`, `…_SERVICE_PORT`, `…_PORT`, `…_PORT_7100_TCP` and more.
#[must_use]
pub fn is_of_a_service(name: &str) -> bool {
    let is_port = |end: &str| end.is_empty() || end.starts_with('_');
    let ends = ["_SERVICE_PORT", "_PORT"];
    name.ends_with("_SERVICE_HOST") || ends.iter().any(|word| name.rsplit_once(word).is_some_and(|(_, end)| is_port(end)))
}

/// The value of a variable as it is meant. From a file of Windows it ends with a carriage return, and `docker run --env-file` hands on the
/// quotes around it.
#[must_use]
pub fn bare_value(text: &str) -> &str {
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
            assert_eq!(bare_value(text), meant);
        }
    }
}
