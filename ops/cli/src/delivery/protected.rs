//! The variables that a secret or a repository may set only with the user's consent.

use crate::variables;

/// Variables from which common tools take code, search paths or trusted certificates, besides [`variables::is_system_variable`].
const PROTECTED: &str = "BASHOPTS BUNDLE_GEMFILE CDPATH CLASSPATH CURL_CA_BUNDLE CURL_HOME EDITOR GCONV_PATH GEM_HOME \
    GEM_PATH GIT_ASKPASS GIT_EDITOR GIT_EXEC_PATH GIT_EXTERNAL_DIFF GIT_PAGER GIT_PROXY_COMMAND GIT_SSH GIT_SSH_COMMAND GIT_TEMPLATE_DIR \
    GLIBC_TUNABLES GOFLAGS GOROOT JAVA_HOME LESSOPEN LOCPATH LUA_CPATH LUA_PATH MAKEFILES NODE_EXTRA_CA_CERTS NODE_PATH \
    NODE_TLS_REJECT_UNAUTHORIZED OPENSSL_CONF OPENSSL_ENGINES OPENSSL_MODULES PAGER PERL5LIB PERLLIB PHPRC PHP_INI_SCAN_DIR PROMPT_COMMAND \
    PYTHONBREAKPOINT PYTHONHOME PYTHONINSPECT PYTHONPATH PYTHONPLATLIBDIR PYTHONPYCACHEPREFIX PYTHONSTARTUP PYTHONUSERBASE \
    REQUESTS_CA_BUNDLE RUBYLIB RUSTC_WRAPPER SSH_ASKPASS SSL_CERT_DIR SSL_CERT_FILE SUDO_ASKPASS VISUAL XDG_CONFIG_HOME ZDOTDIR";

/// Whether a user who may only write a secret could take over the program through this variable.
pub(crate) fn is_protected(name: &str) -> bool {
    // Some tools, such as npm, read their variables in either case.
    let name = name.to_ascii_uppercase();
    variables::is_system_variable(&name)
        || name.starts_with("GIT_CONFIG")
        || PROTECTED.split_whitespace().any(|known| known == name)
}

/// Whether a client of Holdfast in the started program would take its server or its CA from this variable.
fn is_connection_setting(name: &str) -> bool {
    let suffix = ["HOLDFAST_", "VAULT_", "BAO_"].iter().find_map(|start| name.strip_prefix(start));
    suffix.is_some_and(|rest| {
        rest.ends_with("ADDR") || ["CONFIG", "CA_FILE", "CACERT", "CACERT_BYTES", "CAPATH", "SKIP_VERIFY"].contains(&rest)
    }) || ["HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "SSL_CERT_FILE", "SSL_CERT_DIR"].contains(&name)
}

/// Like [`is_connection_setting`], but also for the token, the environment and every other setting of such a client.
pub(crate) fn is_client_setting(name: &str) -> bool {
    let suffix = ["VAULT_", "BAO_"].iter().find_map(|start| name.strip_prefix(start));
    is_connection_setting(name)
        || name.starts_with("HOLDFAST_")
        || suffix.is_some_and(|rest| ["TOKEN", "NAMESPACE", "CLIENT_CERT", "CLIENT_KEY"].contains(&rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_that_load_code_are_protected_in_either_case() {
        for name in ["PATH", "PYTHONPATH", "GIT_SSH_COMMAND", "GIT_CONFIG_COUNT", "npm_config_node_options", "ZDOTDIR"] {
            assert!(is_protected(name), "{name}");
        }
        for name in ["DB_PATH", "GIT_TOKEN", "NODE_ENV", "SSL_KEY"] {
            assert!(!is_protected(name), "{name}");
        }
    }
}
