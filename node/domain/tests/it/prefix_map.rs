//! The index of mounts, routes and quotas.

use node_domain::prefix_map::PrefixMap;
use proptest::collection::vec;
use proptest::proptest;

proptest! {
    #[test]
    fn a_prefix_map_finds_what_a_scan_finds(keys in vec("[aäö/]{0,4}", 0..40), text in "[aäö/]{0,6}") {
        let map: PrefixMap<usize> = keys.iter().cloned().zip(0..).collect();
        let scanned: Vec<usize> = (0..keys.len()).filter(|index| text.starts_with(&keys[*index])).collect();
        assert_eq!(map.matching(&text).copied().collect::<Vec<_>>(), scanned);
    }
}
