//! The current host resumes the unfinished work of each released version.

mod from_0_1_0;
mod from_0_2_0;
mod from_0_3_0;
mod from_0_4_0;
mod from_0_5_0;
mod from_0_6_0;
mod left;
mod old_plugin;
mod unfinished;
