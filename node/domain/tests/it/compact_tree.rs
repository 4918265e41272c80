//! `CompactTree` against `BTreeMap`.

use node_domain::compact_tree::{CompactTree, Keyed};
use std::cell::Cell;
use std::collections::BTreeMap;

/// Enough for three levels.
const KEYS: u32 = 2003;

thread_local! {
    static KEYS_READ: Cell<u32> = const { Cell::new(0) };
}

/// A key and a value.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Item(u32, u32);

impl Keyed<u32> for Item {
    fn key(&self) -> &u32 {
        KEYS_READ.set(KEYS_READ.get() + 1);
        &self.0
    }
}

type Tree = CompactTree<u32, Item>;

#[derive(Clone, Default)]
struct Both {
    tree: Tree,
    model: BTreeMap<u32, Item>,
}

impl Both {
    fn set(&mut self, key: u32, value: Option<u32>) {
        if let Some(value) = value {
            self.tree.insert(Item(key, value));
            self.model.insert(key, Item(key, value));
        } else {
            assert_eq!(self.tree.remove(&key), self.model.remove(&key));
        }
        assert_eq!(self.tree.len(), self.model.len());
        for sought in [key, KEYS - key] {
            assert_eq!(self.tree.get(&sought), self.model.get(&sought));
            assert!(self.tree.values_from(&sought).take(2).eq(self.model.range(sought..).map(|(_, item)| item).take(2)));
        }
    }

    fn check_against(&self, before: &Both) {
        assert!(self.tree.values().eq(self.model.values()));
        assert!(before.tree.values().eq(before.model.values()), "a clone has changed");
        let pairs = (0..KEYS).map(|key| (self.model.get(&key), before.model.get(&key)));
        let changed = pairs.filter(|(new, old)| new != old).filter_map(|(new, old)| new.or(old));
        assert!(self.tree.changed_since(&before.tree).eq(changed));
        assert_eq!(self.tree == before.tree, self.model == before.model);
    }
}

#[test]
fn it_agrees_with_a_map_while_it_grows_and_shrinks_in_any_order() {
    let mut both = Both::default();
    // `KEYS` is prime, so each stride visits every key: ascending, descending or scattered.
    for stride in [1, KEYS - 1, 773] {
        for (steps, value) in [(KEYS, Some(1)), (KEYS / 2, None), (KEYS, Some(2)), (1, Some(2)), (KEYS, None), (1, None)] {
            for first in (0..steps).step_by(400) {
                let before = both.clone();
                (first..steps.min(first + 400)).for_each(|step| both.set((step + 1) * stride % KEYS, value));
                both.check_against(&before);
            }
        }
        assert!(both.tree.is_empty());
    }
}

#[test]
fn it_is_built_from_unsorted_and_repeated_items() {
    for count in [0, 1, 16, 17, 257, 600] {
        let items: Vec<Item> = (0..count).rev().chain(0..count).map(|key| Item(key, 0)).collect();
        let mut both = Both { model: items.iter().map(|item| (item.0, *item)).collect(), tree: items.into() };
        both.check_against(&Both::default());
        (0..count).for_each(|key| both.set(key, None));
    }
}

#[test]
fn finding_one_change_reads_few_keys_even_if_the_height_has_changed() {
    let mut tree = Tree::default();
    for key in (0..KEYS).rev() {
        let before = tree.clone();
        tree.insert(Item(key, 0));
        KEYS_READ.set(0);
        assert_eq!(tree.changed_since(&before).count(), 1);
        assert!(KEYS_READ.get() < 200, "{} keys at {key}", KEYS_READ.get());
    }
}
