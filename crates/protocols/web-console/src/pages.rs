//! The pages. Each file asks the API and renders the answer: `show` for a GET, `act` for its button.

pub(crate) mod brokers;
pub(crate) mod find;
pub(crate) mod groups;
pub(crate) mod overview;
pub(crate) mod queues;
pub(crate) mod schemas;
pub(crate) mod topic;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod transforms;
pub(crate) mod users;
