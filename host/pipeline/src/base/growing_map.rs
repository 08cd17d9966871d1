//! A map that gets further entries while tasks hold references to the earlier ones, as when a routed
//! pipeline admits a table.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

/// A map whose entries are never changed or removed. It lists them in the order of their insertion.
#[derive(Debug)]
pub(crate) struct GrowingMap<K, V> {
    entries: boxcar::Vec<(K, V)>,
    indexes: RwLock<HashMap<K, usize>>,
}

impl<K: Clone + Eq + Hash, V> GrowingMap<K, V> {
    pub(crate) fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let index = *self.indexes().get(key)?;
        self.at(index).map(|(_, value)| value)
    }

    /// The index of each key. No entry can be added while the guard is held.
    pub(crate) fn indexes(&self) -> RwLockReadGuard<'_, HashMap<K, usize>> {
        self.indexes.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn at(&self, index: usize) -> Option<&(K, V)> {
        self.entries.get(index)
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.count()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.entries.iter().map(|(_, entry)| entry)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Adds the entries whose keys are new.
    pub(crate) fn add(&self, entries: impl IntoIterator<Item = (K, V)>) {
        for (key, value) in entries {
            let mut indexes = self.indexes.write().unwrap_or_else(PoisonError::into_inner);
            indexes
                .entry(key.clone())
                .or_insert_with(|| self.entries.push((key, value)));
        }
    }
}

impl<K, V> Default for GrowingMap<K, V> {
    fn default() -> Self {
        Self {
            entries: boxcar::Vec::new(),
            indexes: RwLock::default(),
        }
    }
}

impl<K: Clone + Eq + Hash, V> FromIterator<(K, V)> for GrowingMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let map = Self::default();
        map.add(entries);
        map
    }
}
