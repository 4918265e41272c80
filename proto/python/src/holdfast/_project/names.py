"""The names that `holdfast run` gives to secrets, and the names that a project may not set on its own."""

import re
from collections.abc import Iterator

# A name that the project file may use.
NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]{0,255}")

# Variables from which common tools take code, options, search paths or trusted certificates.
_PROTECTED = re.compile(
    r"""PATH|HOME|SHELL|IFS|(LD_|DYLD_|LUA_INIT|NPM_CONFIG_|PNPM_CONFIG_|GIT_CONFIG).*|ERL_.*FLAGS
    |BASH_ENV|BUN_OPTIONS|DOTNET_STARTUP_HOOKS|ELIXIR_ERL_OPTIONS|GNUMAKEFLAGS|JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|MAKEFLAGS
    |NODE_OPTIONS|PERL5DB|PERL5OPT|PS4|PYTHONWARNINGS|RUBYOPT|SHELLOPTS|_JAVA_OPTIONS
    |BASHOPTS|BUNDLE_GEMFILE|CDPATH|CLASSPATH|CURL_CA_BUNDLE|CURL_HOME|EDITOR|GCONV_PATH|GEM_HOME|GEM_PATH|GIT_ASKPASS|GIT_EDITOR
    |GIT_EXEC_PATH|GIT_EXTERNAL_DIFF|GIT_PAGER|GIT_PROXY_COMMAND|GIT_SSH|GIT_SSH_COMMAND|GIT_TEMPLATE_DIR|GLIBC_TUNABLES|GOFLAGS
    |GOROOT|JAVA_HOME|LESSOPEN|LOCPATH|LUA_CPATH|LUA_PATH|MAKEFILES|NODE_EXTRA_CA_CERTS|NODE_PATH|NODE_TLS_REJECT_UNAUTHORIZED
    |OPENSSL_CONF|OPENSSL_ENGINES|OPENSSL_MODULES|PAGER|PERL5LIB|PERLLIB|PHPRC|PHP_INI_SCAN_DIR|PROMPT_COMMAND|PYTHONBREAKPOINT
    |PYTHONHOME|PYTHONINSPECT|PYTHONPATH|PYTHONPLATLIBDIR|PYTHONPYCACHEPREFIX|PYTHONSTARTUP|PYTHONUSERBASE|REQUESTS_CA_BUNDLE
    |RUBYLIB|RUSTC_WRAPPER|SSH_ASKPASS|SSL_CERT_DIR|SSL_CERT_FILE|SUDO_ASKPASS|VISUAL|XDG_CONFIG_HOME|ZDOTDIR""",
    # Some tools, such as npm, read their variables in either case.
    re.VERBOSE | re.IGNORECASE,
)
_CONNECTION = re.compile(
    r"""(HOLDFAST|VAULT|BAO)_(.*ADDR|CONFIG|CA_FILE|CACERT|CACERT_BYTES|CAPATH|SKIP_VERIFY)
    |HOME|XDG_CONFIG_HOME|XDG_STATE_HOME|SSL_CERT_FILE|SSL_CERT_DIR""",
    re.VERBOSE,
)
_CLIENT = re.compile(r"HOLDFAST_.*|(VAULT|BAO)_(TOKEN|NAMESPACE|CLIENT_CERT|CLIENT_KEY)")


def run_name(path: str, *, keep_case: bool = False) -> str:
    """The variable for a path below a folder: `db/api-key` is `DB_API_KEY`."""
    name = re.sub(r"^(?=[0-9])|[^A-Za-z0-9]", "_", path)
    return name if keep_case else name.upper()


def owner_names(name: str) -> Iterator[str]:
    """The variables of the secrets that could have `name` as a field: `DB` and `DB_LOGIN` for `DB_LOGIN_USER`."""
    return (name[:at] for at, character in enumerate(name) if character == "_" and at)


def is_protected(name: str) -> bool:
    """Whether a user who may only write a secret could take over a program through this variable."""
    return bool(_PROTECTED.fullmatch(name))


def is_client_setting(name: str) -> bool:
    """Whether a client of Holdfast would take its server, CA, token, environment or another setting from this variable."""
    return bool(_CONNECTION.fullmatch(name) or _CLIENT.fullmatch(name))
