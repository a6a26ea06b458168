//! Virtual hosts, exchanges, queues, bindings and policies, and the router.
