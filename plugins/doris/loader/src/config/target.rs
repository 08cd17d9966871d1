//! Builds the names by which the host's ledger identifies the target table.

use crate::config::checked::DorisConfig;

/// The most front ends for which every subset of them counts as a name of the cluster. Six front
/// ends give 2^6 - 1 names, and the host accepts 64.
const FRONT_ENDS_IN_ANY_CHOICE: usize = 6;

impl DorisConfig {
    /// The table's identity for the host: `doris://<database>.<table>@<cluster, or sorted front
    /// ends>`.
    pub(crate) fn target(&self) -> String {
        self.table_at(
            self.cluster
                .as_deref()
                .unwrap_or(&self.front_ends().join(",")),
        )
    }

    /// The table's names under other lists of front ends, or without `cluster`. Each single front
    /// end gives a name, so two lists that share a front end identify the same target. Larger
    /// subsets are included because older versions stored only the whole list.
    pub(crate) fn other_names(&self) -> Vec<String> {
        let front_ends = self.front_ends();
        let mut lists: Vec<String> = match front_ends.len() {
            count if count <= FRONT_ENDS_IN_ANY_CHOICE => (1..1_usize << count)
                .map(|choice| chosen(&front_ends, choice))
                .collect(),
            _ => front_ends
                .iter()
                .map(|each| (*each).to_owned())
                .chain([front_ends.join(",")])
                .collect(),
        };
        lists.sort_by_key(|list| list.matches(',').count());
        let target = self.target();
        lists
            .iter()
            .map(|list| self.table_at(list))
            .filter(|name| *name != target)
            .collect()
    }

    /// The front ends' addresses, sorted and without duplicates.
    fn front_ends(&self) -> Vec<&str> {
        let mut hosts: Vec<&str> = self.fe.iter().map(|fe| fe.authority.as_str()).collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    }

    fn table_at(&self, place: &str) -> String {
        format!("doris://{}.{}@{place}", self.database, self.table)
    }
}

/// Joins the front ends whose indexes are set in the bit mask `choice`, with commas.
fn chosen(front_ends: &[&str], choice: usize) -> String {
    let chosen: Vec<&str> = front_ends
        .iter()
        .enumerate()
        .filter(|(at, _)| choice & (1 << at) != 0)
        .map(|(_, each)| *each)
        .collect();
    chosen.join(",")
}
