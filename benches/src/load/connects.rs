//! Short-lived gRPC clients: each connects, calls `WhoAmI` and disconnects.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use model::access::Principal;
use rpc::v1::{WhoAmIRequest, WhoAmIResponse};

use super::block_on;
use crate::harness::Pass;
use crate::wire::{Connection, Route, frame};

/// Concurrent clients that each open one connection after another.
pub(crate) struct Connects<'a> {
    pub(crate) clients: u64,
    /// Connections per client.
    pub(crate) each: u64,
    /// The value of the `authorization` header.
    pub(crate) authorization: Option<&'a str>,
    /// The load fails if the broker reports another principal, so a failed login is never measured.
    pub(crate) principal: &'a Principal,
}

impl Connects<'_> {
    /// Runs the load. The result counts each connection as a batch.
    pub(crate) fn run(&self, server: &Route) -> Result<Pass> {
        let start = Instant::now();
        let clients = (0..self.clients).map(|_| self.client(server));
        block_on(try_join_all(clients))?;
        Ok(Pass::since(start, self.clients * self.each))
    }

    async fn client(&self, server: &Route) -> Result<()> {
        let (request, expected) = (frame(&WhoAmIRequest {})?, self.principal.to_string());
        for _ in 0..self.each {
            let connection = Connection::open(server.clone()).await?;
            let call = connection.call_with("strandline.v1.Security/WhoAmI", self.authorization);
            let (mut requests, mut responses) = call.await?;
            requests.send(request.clone())?;
            requests.finish()?;
            let response: WhoAmIResponse = responses.next().await?.context("no response")?;
            let found = response.principal;
            ensure!(found == expected, "logged in as {found}, not {expected}");
            // Reads the trailers: dropping the call before them would reset its stream.
            responses.next::<WhoAmIResponse>().await?;
        }
        Ok(())
    }
}
