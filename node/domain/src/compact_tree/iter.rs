//! Iterates over one tree, or over the differences between two.

use super::{Child, Keyed, Node, child_for, search};
use std::borrow::Borrow;
use std::cmp::Ordering;

/// The items of a [`CompactTree`](super::CompactTree), in order.
#[derive(Clone)]
pub struct Iter<'a, K, T> {
    /// The rest of the current leaf.
    items: &'a [T],
    /// The remaining children of the branches above it, the root's first. Invariant: none of the slices is empty.
    branches: Vec<&'a [Child<K, T>]>,
}

impl<'a, K, T> Iter<'a, K, T> {
    pub(super) fn new(root: &'a Node<K, T>) -> Self {
        let mut iter = Self { items: &[], branches: Vec::new() };
        iter.enter(root);
        iter
    }

    pub(super) fn starting_at<Q: Ord + ?Sized>(mut node: &'a Node<K, T>, start: &Q) -> Self
    where
        K: Borrow<Q>,
        T: Keyed<K>,
    {
        let mut iter = Self { items: &[], branches: Vec::new() };
        loop {
            match node {
                Node::Leaf(items) => {
                    let (Ok(at) | Err(at)) = search::<K, T, Q>(items, start);
                    iter.items = &items[at..];
                    return iter;
                }
                Node::Branch(children) => {
                    let at = child_for::<K, T, Q>(children, start);
                    iter.push(&children[at + 1..]);
                    node = &children[at].1;
                }
            }
        }
    }

    /// Returns the next item that differs between this tree and `old`. If both have its key, returns this tree's item.
    pub(super) fn next_difference(&mut self, old: &mut Self) -> Option<&'a T>
    where
        K: Ord,
        T: Keyed<K> + PartialEq,
    {
        loop {
            match (self.next_node(), old.next_node()) {
                (Some(own), Some(other)) if std::ptr::eq(own, other) => {}
                (Some(own), Some(other)) => {
                    self.enter(own);
                    old.enter(other);
                }
                (Some(own), None) => self.enter(own),
                (None, Some(other)) => old.enter(other),
                (None, None) => {
                    let own: &'a [T] = self.items;
                    let other: &'a [T] = old.items;
                    let Some(own) = own.first() else { return old.next() };
                    match other.first().map_or(Ordering::Less, |other| K::cmp(own.key(), other.key())) {
                        Ordering::Less => return self.next(),
                        Ordering::Greater => return old.next(),
                        Ordering::Equal => {}
                    }
                    if self.next() != old.next() {
                        return Some(own);
                    }
                }
            }
        }
    }

    /// Takes the next subtree, once the current leaf is finished.
    fn next_node(&mut self) -> Option<&'a Node<K, T>> {
        if !self.items.is_empty() {
            return None;
        }
        let ((_, node), rest) = self.branches.pop()?.split_first()?;
        self.push(rest);
        Some(&**node)
    }

    fn enter(&mut self, node: &'a Node<K, T>) {
        match node {
            Node::Leaf(items) => self.items = items,
            Node::Branch(children) => self.push(children),
        }
    }

    fn push(&mut self, children: &'a [Child<K, T>]) {
        if !children.is_empty() {
            self.branches.push(children);
        }
    }
}

impl<'a, K, T> Iterator for Iter<'a, K, T> {
    type Item = &'a T;

    fn next(&mut self) -> Option<&'a T> {
        while let Some(node) = self.next_node() {
            self.enter(node);
        }
        let (first, rest) = self.items.split_first()?;
        self.items = rest;
        Some(first)
    }
}
