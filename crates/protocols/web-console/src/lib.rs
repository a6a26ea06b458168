//! The browser console: whole pages, rendered from the gRPC API.
//!
//! ```text
//! console ── one request: gate, then session, then routes; layout wraps the page
//!   ├─ gate      who may ask: the peer, the host name, other sites' pages
//!   ├─ session   the cookie of a closed cluster, and the sign-in
//!   ├─ pages     one file per address; a GET changes nothing, and a POST follows a preview
//!   │    ├─ parts     markup that several pages share
//!   │    ├─ records   reads, searches and shows records
//!   │    └─ links     every address, built in one place
//!   └─ assets    the style sheet and the script
//! api ── gRPC clients that call the services inside the process, as the visitor
//! ```
//! The crate knows neither the broker nor sockets, so every right, limit and forward is that of gRPC. All markup comes
//! from `maud`, which escapes all text; `tests/layering` forbids its way around that.

mod address;
mod api;
mod assets;
mod console;
mod cookies;
mod gate;
mod layout;
mod links;
mod pages;
mod parts;
mod records;
mod reply;
mod routes;
mod session;
mod settings;
mod visit;

pub use console::{Console, ConsoleConnection};
pub use settings::{ConsoleAudience, ConsoleSettings};
