//! A broker with a cluster key serves only the users and the requests that its rules allow, and reveals no secret.

mod audit;
mod first_start;
mod http;
mod issuers;
mod logins;
mod quotas;
mod rights;
mod sessions;
mod tls;
