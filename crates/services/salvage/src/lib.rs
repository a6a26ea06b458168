//! The offline repair of a data directory: keeps all that can be kept, and names what is lost.
//!
//! `segment_log::salvage` finds the valid batches. This crate makes a state of them that a broker starts from, although
//! commands are missing. It changes no log that has another replica, which would then vote as if it had lost nothing.
//! It knows neither the directory's lock nor the format of its identity file.
//!
//! ```text
//! plan ── metadata ─ partitions ─ topology ─ coordinators ─ votes      reads only
//!            │          ├─ lost_markers: aborts transactions whose outcome is lost
//!            │          └─ queue_engine: replays queues past lost entries
//!            └─ state_group: a state group's commands and gaps; the result replaces its log
//! RepairPlan::commit ── replaces the files, all or none
//! ```

mod cluster_state;
mod error;
mod lost_markers;
mod partition;
mod plan;
mod queue_engine;
mod queue_topology;
mod registration;
mod report;
mod state_group;

pub use cluster_state::DiskOwner;
pub use error::OfflineRepairError;
pub use plan::{RepairPlan, interrupted_repair};
pub use registration::last_registration;
pub use report::{DamagedFile, RepairLoss, RepairLossKind, RepairReport, RepairVerdict};
