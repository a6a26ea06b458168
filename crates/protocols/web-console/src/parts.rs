//! Markup that several pages share. The classes are those of `assets/console.css`.

pub(crate) mod action;
pub(crate) mod chart;
pub(crate) mod dependents;
pub(crate) mod draft;
pub(crate) mod finding;
pub(crate) mod frame;
pub(crate) mod list;
pub(crate) mod preview;
pub(crate) mod text;
