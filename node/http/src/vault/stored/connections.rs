//! Database connections whose administrator's secret was stored among ordinary secrets.

/// Whether `path` is where earlier releases stored the administrator's secret of the connection `name`.
pub(in crate::vault) fn is_admin_path(name: &str, path: &str) -> bool {
    path.strip_prefix("connections/") == Some(name)
}
