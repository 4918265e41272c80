//! A persistent B+ tree for the indexes that have an entry per secret.
//!
//! A leaf of an `imbl::OrdMap` has a fixed size, is often half empty, and stores a key beside each value: about 60 bytes per secret. Here an
//! item contains its key, and a node is allocated at its exact size. Small nodes waste little, so they are removed when empty, never merged.
//!
//! The indexes by path, id and fingerprint use it; with `imbl`, which the other maps use, they would be a third of a large state.
//! The index by fingerprint keeps 32 bits of each, and a lookup compares the rest in the secret.
//!
//! # Cost
//!
//! We maintain a small B+ tree. A search in a leaf follows pointers, and a changed secret is replaced in two trees.
//!
//! `node/domain/tests/footprint.rs` bounds the bytes per secret.

mod iter;

pub use iter::Iter;

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

/// A node with more entries is split. A change copies one shared node on each level.
const ENTRIES_MAX: usize = 32;

/// An item that contains its key.
pub trait Keyed<K> {
    /// The key.
    fn key(&self) -> &K;
}

/// Items in the order of their keys, one per key. A clone takes constant time, and shares the nodes that neither side changes.
#[derive(Clone)]
pub struct CompactTree<K, T> {
    root: Arc<Node<K, T>>,
    len: usize,
}

/// Invariant: only a root that is a leaf may be empty.
#[derive(Clone)]
enum Node<K, T> {
    Leaf(Vec<T>),
    Branch(Vec<Child<K, T>>),
}

/// A subtree, with a lower bound of its keys. The bound of a first child is ignored: that child takes all smaller keys too.
type Child<K, T> = (K, Arc<Node<K, T>>);

impl<K, T> CompactTree<K, T> {
    /// The number of items.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether it has no items.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether one is an unchanged clone of the other.
    #[must_use]
    pub fn ptr_eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.root, &other.root)
    }

    /// All items, in order.
    #[must_use]
    pub fn values(&self) -> Iter<'_, K, T> {
        Iter::new(&self.root)
    }
}

impl<K: Ord + Clone, T: Keyed<K> + Clone> CompactTree<K, T> {
    /// The item with this key.
    #[must_use]
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&T>
    where
        K: Borrow<Q>,
    {
        let mut node: &Node<K, T> = &self.root;
        loop {
            match node {
                Node::Leaf(items) => return search::<K, T, Q>(items, key).ok().map(|at| &items[at]),
                Node::Branch(children) => node = &children[child_for::<K, T, Q>(children, key)].1,
            }
        }
    }

    /// Whether an item has this key.
    #[must_use]
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get::<Q>(key).is_some()
    }

    /// All keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.values().map(<T as Keyed<K>>::key)
    }

    /// The items with this key or a greater one, in order.
    #[must_use]
    pub fn values_from<Q: Ord + ?Sized>(&self, start: &Q) -> Iter<'_, K, T>
    where
        K: Borrow<Q>,
    {
        Iter::<K, T>::starting_at::<Q>(&self.root, start)
    }

    /// The items that were added, changed or removed since `before`, in order. Nodes that both trees share are skipped.
    pub fn changed_since<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = &'a T>
    where
        T: PartialEq,
    {
        let mut old = before.values();
        let mut new = self.values();
        std::iter::from_fn(move || new.next_difference(&mut old))
    }

    /// Adds the item, or replaces the one with its key.
    pub fn insert(&mut self, item: T) {
        let root = Arc::make_mut(&mut self.root);
        self.len += usize::from(root.insert(item));
        if let Some(right) = root.split_if_full() {
            let left = std::mem::replace(root, Node::Leaf(Vec::new()));
            *root = Node::Branch(vec![left.into_child(), right]);
        }
    }

    /// Removes the item with this key.
    pub fn remove(&mut self, key: &K) -> Option<T> {
        let removed = Arc::make_mut(&mut self.root).remove(key)?;
        self.len -= 1;
        while let Some(child) = self.root.only_child() {
            self.root = child;
        }
        Some(removed)
    }
}

/// Takes linear time if the items are sorted. Of several with one key, the first is kept.
impl<K: Ord + Clone, T: Keyed<K> + Clone> From<Vec<T>> for CompactTree<K, T> {
    fn from(mut items: Vec<T>) -> Self {
        if !items.is_sorted_by(|prev, next| T::key(prev) < T::key(next)) {
            items.sort_by_cached_key(|item| T::key(item).clone());
            items.dedup_by(|next, prev| T::key(prev) == T::key(next));
        }
        let len = items.len();
        let mut level: Vec<Child<K, T>> = groups(items).map(|items| Node::<K, T>::Leaf(items).into_child()).collect();
        while level.len() > 1 {
            level = groups(level).map(|children| Node::<K, T>::Branch(children).into_child()).collect();
        }
        level.pop().map_or_else(Self::default, |(_, root)| CompactTree { root, len })
    }
}

impl<K, T> Default for CompactTree<K, T> {
    fn default() -> Self {
        CompactTree { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K, T: PartialEq> PartialEq for CompactTree<K, T> {
    fn eq(&self, other: &Self) -> bool {
        self.ptr_eq(other) || self.values().eq(other.values())
    }
}

impl<K, T: fmt::Debug> fmt::Debug for CompactTree<K, T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.values()).finish()
    }
}

impl<K: Ord + Clone, T: Keyed<K> + Clone> Node<K, T> {
    /// Returns whether the key is new. The caller splits this node if necessary.
    fn insert(&mut self, item: T) -> bool {
        match self {
            Node::Leaf(items) => {
                let found = search::<K, T, K>(items, item.key());
                match found {
                    Ok(at) => items[at] = item,
                    Err(at) => insert_exact(items, at, item),
                }
                found.is_err()
            }
            Node::Branch(children) => {
                let at = child_for::<K, T, K>(children, item.key());
                let child = Arc::make_mut(&mut children[at].1);
                let is_new = child.insert(item);
                if let Some(right) = child.split_if_full() {
                    insert_exact(children, at + 1, right);
                }
                is_new
            }
        }
    }

    /// The caller removes this node if it becomes empty.
    fn remove(&mut self, key: &K) -> Option<T> {
        match self {
            Node::Leaf(items) => {
                let at = search::<K, T, K>(items, key).ok()?;
                Some(items.remove(at))
            }
            Node::Branch(children) => {
                let at = child_for::<K, T, K>(children, key);
                let removed = Arc::make_mut(&mut children[at].1).remove(key);
                if children[at].1.entries() == 0 {
                    children.remove(at);
                }
                removed
            }
        }
    }

    /// Returns the upper half.
    fn split_if_full(&mut self) -> Option<Child<K, T>> {
        if self.entries() <= ENTRIES_MAX {
            return None;
        }
        let right: Self = match self {
            Node::Leaf(items) => Node::Leaf(split_exact(items)),
            Node::Branch(children) => Node::Branch(split_exact(children)),
        };
        Some(right.into_child())
    }

    fn into_child(self) -> Child<K, T> {
        let bound = match &self {
            Node::Leaf(items) => items[0].key().clone(),
            Node::Branch(children) => children[0].0.clone(),
        };
        (bound, Arc::new(self))
    }

    fn only_child(&self) -> Option<Arc<Self>> {
        match self {
            Node::Branch(children) if children.len() == 1 => Some(children[0].1.clone()),
            _ => None,
        }
    }

    fn entries(&self) -> usize {
        match self {
            Node::Leaf(items) => items.len(),
            Node::Branch(children) => children.len(),
        }
    }
}

fn search<K: Borrow<Q>, T: Keyed<K>, Q: Ord + ?Sized>(items: &[T], key: &Q) -> Result<usize, usize> {
    items.binary_search_by(|item| Q::cmp(<K as Borrow<Q>>::borrow(item.key()), key))
}

fn child_for<K: Borrow<Q>, T, Q: Ord + ?Sized>(children: &[Child<K, T>], key: &Q) -> usize {
    children[1..].partition_point(|(bound, _)| <K as Borrow<Q>>::borrow(bound) <= key)
}

fn insert_exact<E>(entries: &mut Vec<E>, at: usize, entry: E) {
    entries.reserve_exact(1);
    entries.insert(at, entry);
}

fn split_exact<E>(entries: &mut Vec<E>) -> Vec<E> {
    let upper = entries.split_off(ENTRIES_MAX / 2);
    entries.shrink_to_fit();
    upper
}

/// Splits entries into half-full nodes, the size that a split produces.
fn groups<E>(entries: Vec<E>) -> impl Iterator<Item = Vec<E>> {
    let count = entries.len().div_ceil(ENTRIES_MAX / 2);
    let mut rest = entries.into_iter();
    (0..count).map(move |_| rest.by_ref().take(ENTRIES_MAX / 2).collect::<Vec<E>>())
}
