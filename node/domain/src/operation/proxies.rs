//! Operations of credential proxies. Policies refer to them by the path `proxy/NAME` in their environment.

macro_rules! proxies {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Write a proxy. Also requires `read` on its secret, without conditions.
            ProxyPut = 1074 "proxy.put" Governance Destination AdminLasting,
            /// Show a proxy. `use`, `governance` or `audit` is enough too.
            ProxyRead = 1075 "proxy.read" Metadata Query Allowed,
            /// List the proxies that the caller may see. `use`, `governance` or `audit` is enough too.
            ProxyList = 1076 "proxy.list" Metadata Query Allowed Below,
            /// Delete a proxy.
            ProxyDelete = 1077 "proxy.delete" Governance Destination Admin,
            /// Make one request through a proxy, which adds the secret. The caller does not see the value.
            SecretUse = 1078 "secret.use" Use KeyUse Allowed,
            /// Record that a proxy's upstream server sent the key back, and that a node masked it.
            ProxyEcho = 1079 "proxy.echo" nothing Progress Admin,
        }
    };
}
