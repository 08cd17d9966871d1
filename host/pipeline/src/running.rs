//! The highest floor: runs hosts, pipelines and generations, and carries out the operator's
//! requests.

pub(crate) mod driver;
pub mod fix;
pub mod host;
pub mod moving;
pub mod pause;
pub mod resync;
pub mod rewind;
pub(crate) mod supervisor;
