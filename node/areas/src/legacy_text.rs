//! Recognizes text that released versions stored. It must never change.

use node_domain::areas::stores::StoreCopy;

/// Ends the error for a rejected backup value. It persists until that value changes, unlike a failure of the primary store.
pub(crate) const NOT_USED: &str = ", which is not used";

/// Whether the copy's error reports that the backup store's value was rejected.
pub(crate) fn is_backup_value_rejected(copy: &StoreCopy) -> bool {
    copy.error.ends_with(NOT_USED)
}
