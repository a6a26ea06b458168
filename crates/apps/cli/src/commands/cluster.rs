//! `strand cluster`: describes the cluster and moves leaderships and replicas.

mod brokers;
mod decommission;
mod describe;
mod disks;
mod drain;
mod dry_run;
mod health;
mod moves;
mod rebalance;
mod replicate;
mod settled;
mod stuck;
mod transfer_leader;
mod undrain;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::session::CliSession;

pub(crate) use brokers::require_broker;
pub(crate) use moves::{show_decided, write_moves};
pub(crate) use settled::wait_for_moves;

/// Show the cluster, move leaderships and replicas
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct ClusterCommand {
    #[command(subcommand)]
    action: ClusterAction,
}

#[derive(Debug, Subcommand)]
enum ClusterAction {
    Describe(describe::DescribeClusterArgs),
    Health(health::ClusterHealthArgs),
    Brokers(brokers::BrokersArgs),
    Disks(disks::DisksArgs),
    TransferLeader(transfer_leader::TransferLeaderArgs),
    Drain(drain::DrainArgs),
    Undrain(undrain::UndrainArgs),
    Decommission(decommission::DecommissionArgs),
    Rebalance(rebalance::RebalanceArgs),
    Replicate(replicate::ReplicateArgs),
    Moves(moves::MovesArgs),
}

impl ClusterCommand {
    /// Whether the command has `--self`.
    pub(crate) fn is_about_itself(&self) -> bool {
        matches!(&self.action, ClusterAction::Drain(args) if args.itself)
    }
}

pub(crate) async fn run(command: ClusterCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        ClusterAction::Describe(args) => describe::run(args, session).await,
        ClusterAction::Health(args) => health::run(args, session).await,
        ClusterAction::Brokers(args) => brokers::run(args, session).await,
        ClusterAction::Disks(args) => disks::run(args, session).await,
        ClusterAction::TransferLeader(args) => transfer_leader::run(args, session).await,
        ClusterAction::Drain(args) => drain::run(args, session).await,
        ClusterAction::Undrain(args) => undrain::run(args, session).await,
        ClusterAction::Decommission(args) => decommission::run(args, session).await,
        ClusterAction::Rebalance(args) => rebalance::run(args, session).await,
        ClusterAction::Replicate(args) => replicate::run(args, session).await,
        ClusterAction::Moves(args) => moves::run(args, session).await,
    }
}
