//! Parses and formats Vault's database connection URLs.

use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

/// The parts of a connection URL, without credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Address {
    /// `host:port`.
    pub(super) server: String,
    pub(super) database: String,
    pub(super) tls_off: bool,
}

impl Address {
    /// Reads `postgresql://{{username}}:{{password}}@db:5432/orders?sslmode=disable` and `{{username}}:{{password}}@tcp(db:3306)/`.
    ///
    /// # Errors
    /// If the URL has no valid host.
    pub(super) fn parse(url: &str, port: u16) -> Result<Address, String> {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let rest = rest.rsplit_once('@').map_or(rest, |(_, rest)| rest);
        let (location, options) = rest.split_once('?').unwrap_or((rest, ""));
        let (server, database) = location.split_once('/').unwrap_or((location, ""));
        let server = server.strip_prefix("tcp(").and_then(|server| server.strip_suffix(')')).unwrap_or(server);
        if server.is_empty() || server.contains(['(', '{', ' ', ',']) {
            return Err(
                "connection_url names no server: postgresql://{{username}}:{{password}}@db.example.org:5432/orders".into()
            );
        }
        let has_port = server.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let server = if has_port { server.to_owned() } else { format!("{server}:{port}") };
        let tls_off = options.split('&').any(|option| ["sslmode=disable", "tls=false"].contains(&option));
        Ok(Address { server, database: database.to_owned(), tls_off })
    }

    /// Formats the address as a connection URL with credential placeholders.
    pub(super) fn to_url(&self, kind: &str) -> String {
        let Address { server, database, tls_off } = self;
        let (scheme, location, no_tls) = match kind {
            "mysql" => ("", format!("tcp({server})"), "?tls=false"),
            "redis" => ("redis://", server.clone(), "?tls=false"),
            _ => ("postgresql://", server.clone(), "?sslmode=disable"),
        };
        let options = if *tls_off { no_tls } else { "" };
        format!("{scheme}{{{{username}}}}:{{{{password}}}}@{location}/{database}{options}")
    }
}

/// Converts a PostgreSQL keyword/value string, such as `host=db user={{username}} dbname=orders`, to a URL. Any other text,
/// including one with quoted values, is returned unchanged.
pub(super) fn normalize(text: String) -> String {
    let is_key = |key: &str| key.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    let pairs = text
        .split_whitespace()
        .map(|pair| pair.split_once('=').filter(|(key, value)| is_key(key) && !value.contains(['\'', '\\'])));
    let Some(mut pairs) = pairs.collect::<Option<BTreeMap<_, _>>>().filter(|pairs| pairs.contains_key("host")) else {
        return text;
    };
    let [host, port, database, user, password] =
        ["host", "port", "dbname", "user", "password"].map(|key| pairs.remove(key).unwrap_or_default());
    let is_ambiguous = [host, port, database].iter().chain(pairs.values()).any(|value| value.contains(['@', '?', '&']));
    if is_ambiguous || host.contains([':', '/']) {
        return text;
    }
    let [user, password] = [user, password].map(|value| value.replace('%', "%25").replace(':', "%3A"));
    let prefixed = |separator: char, value: &str| if value.is_empty() { String::new() } else { format!("{separator}{value}") };
    let options = pairs.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join("&");
    format!("postgresql://{user}{}@{host}{}/{database}{}", prefixed(':', &password), prefixed(':', port), prefixed('?', &options))
}

/// The names of the options in a connection URL that Holdfast does not use. `has_ca`: the connection has a CA certificate.
///
/// # Errors
/// When one of them restricts which servers are trusted.
pub(super) fn unused_options(url: &str, has_ca: bool) -> Result<Vec<&str>, String> {
    let options = url.rsplit('@').next().and_then(|rest| rest.split_once('?')).map_or("", |(_, options)| options);
    let mut unused = Vec::new();
    for option in options.split('&').filter(|option| !option.is_empty()) {
        match option.split_once('=').unwrap_or((option, "")) {
            ("sslmode" | "tls", _) | ("sslrootcert", "system") => {}
            ("sslrootcert", _) if !has_ca => {
                return Err("sslrootcert in connection_url is not supported. Give the CA certificate itself in tls_ca".to_owned());
            }
            (name @ ("sslcrl" | "sslcrldir" | "require_auth" | "serverPubKey"), _)
            | (name @ ("channel_binding" | "gssencmode"), "require")
            | (name @ "ssl_min_protocol_version", "TLSv1.3") => {
                return Err(format!(
                    "{name} in connection_url is not supported. Servers are verified by their certificate: set tls_ca"
                ));
            }
            (name, _) => unused.push(name),
        }
    }
    Ok(unused)
}

/// Returns the user and password in a URL, if they are literals rather than `{{username}}` and `{{password}}`.
pub(super) fn parse_credentials(url: &str) -> Option<[String; 2]> {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (user, password) = rest.rsplit_once('@')?.0.split_once(':')?;
    let decode = |text: &str| percent_decode_str(text).decode_utf8().ok().map(|text| text.into_owned());
    let is_literal = !user.is_empty() && !password.is_empty() && ![user, password].iter().any(|text| text.contains("{{"));
    if is_literal { Some([decode(user)?, decode(password)?]) } else { None }
}

/// Whether a URL may contain a password, rather than the placeholder for one. Such a URL is never shown again.
pub(super) fn may_hold_password(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let password = rest.rsplit_once('@').and_then(|(login, _)| login.split_once(':')).map(|(_, password)| password);
    password.is_some_and(|password| password != "{{password}}")
        || url.replace("{{password}}", "").to_ascii_lowercase().contains("password")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_administrator_may_stand_in_the_address() {
        let read = |url: &str| parse_credentials(url).map(|login| login.join(" "));
        assert_eq!(read("postgres://ana:p%40ss@db/orders?sslmode=disable"), Some("ana p@ss".to_owned()));
        assert_eq!(read("ana:pass@tcp(db:3306)/"), Some("ana pass".to_owned()));
        for none in ["postgresql://{{username}}:{{password}}@db/orders", "postgresql://db:5432/orders", "postgres://ana@db/"] {
            assert_eq!(read(none), None, "{none}");
        }
    }

    #[test]
    fn only_a_url_without_a_password_is_kept() {
        for url in ["postgres://ana:p@ss@db/", "{{username}}:secret@tcp(db)/", "postgres://db/?password=x", "postgres://:x@db/"] {
            assert!(may_hold_password(url), "{url}");
        }
        for url in ["postgres://{{username}}:{{password}}@db:5432/shop?sslmode=disable", "postgres://ana@db:5432/", "db:5432"] {
            assert!(!may_hold_password(url), "{url}");
        }
    }

    #[test]
    fn an_address_is_read_without_its_administrator() {
        let read = |url: &str| Address::parse(url, 5432).map(|address| (address.server, address.database, address.tls_off));
        let found = |server: &str, database: &str, is_plain| Ok((server.to_owned(), database.to_owned(), is_plain));
        assert_eq!(
            read("postgresql://{{username}}:{{password}}@db:6000/orders?sslmode=disable"),
            found("db:6000", "orders", true)
        );
        assert_eq!(read("postgres://ana:p@ss@db/orders?sslmode=verify-full"), found("db:5432", "orders", false));
        assert_eq!(read("{{username}}:{{password}}@tcp(127.0.0.1:3306)/"), found("127.0.0.1:3306", "", false));
        assert!(read("postgresql://{{username}}:{{password}}@/orders").is_err() && read("").is_err());
    }

    #[test]
    fn keywords_and_values_mean_the_same_as_a_url() {
        let url = |text: &str| normalize(text.to_owned());
        assert_eq!(
            url("host=db port=6000 user={{username}} password={{password}} dbname=orders sslmode=disable"),
            "postgresql://{{username}}:{{password}}@db:6000/orders?sslmode=disable"
        );
        let with_login = url("user=ana password=p@s:s%40 host=db"); // holdfast:allow
        assert!(may_hold_password(&with_login));
        assert_eq!(parse_credentials(&with_login), Some(["ana".to_owned(), "p@s:s%40".to_owned()]));
        for other in
            ["postgres://db/?host=x", "host=db password='a b'", "host=/run/postgresql", "host=db application_name=a@b", ""]
        {
            assert_eq!(url(other), other);
        }
    }

    #[test]
    fn what_is_shown_reads_back() {
        for (kind, start) in [("postgres", "postgresql://{{"), ("mysql", "{{"), ("redis", "redis://{{")] {
            for is_plain in [true, false] {
                let address = Address { server: "db:5432".into(), database: "orders".into(), tls_off: is_plain };
                let shown = address.to_url(kind);
                assert!(shown.starts_with(start), "{shown}");
                assert_eq!(Address::parse(&shown, 1), Ok(address));
            }
        }
    }
}
