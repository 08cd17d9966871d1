//! Steps and windows, as docs/steps.md and docs/windows.md describe them.

mod bucket;
mod commands;
mod fixture;
mod manuals;
mod operating;
mod state;
mod stateless;
mod stores;
mod times;
mod vrl;
mod windows;
