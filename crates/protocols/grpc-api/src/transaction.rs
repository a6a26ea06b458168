//! The `Transaction` service. Forwards a call to the broker that decides it, one hop at most.

mod abort;
mod describe;
mod producing;

use std::sync::Arc;

use broker::Broker;
use futures_util::FutureExt;
use model::access::{Operation, Resource};
use model::{BrokerId, Clock, TransactionalId};
use rpc::v1::transaction_client::TransactionClient;
use rpc::v1::transaction_server::Transaction;
use rpc::{InvalidField, Reason, v1};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::forward::{ForwardTarget, Forwarder};
use crate::served;

pub use describe::{description, may_describe_id};

pub(crate) struct TransactionRpcService {
    broker: Arc<Broker>,
    clock: Arc<dyn Clock>,
    forward: Forwarder,
}

impl TransactionRpcService {
    pub(crate) fn new(broker: Arc<Broker>, clock: Arc<dyn Clock>, forward: Forwarder) -> Self {
        Self {
            broker,
            clock,
            forward,
        }
    }

    /// The way to the id's coordinator, unless the call is to be served here.
    fn hop_for(&self, caller: &GrpcCaller, id: &TransactionalId) -> Option<TransactionHop> {
        self.hop_to(caller, self.broker.coordinator_of(id.coordinator_key()))
    }

    fn hop_to(&self, caller: &GrpcCaller, broker: Option<BrokerId>) -> Option<TransactionHop> {
        Some(TransactionHop {
            target: self.forward.broker(broker?)?,
            forward: self.forward.for_caller(caller)?,
        })
    }
}

/// Another broker that decides a call.
struct TransactionHop {
    target: ForwardTarget,
    forward: Forwarder,
}

impl TransactionHop {
    async fn call<T, R, F>(
        self,
        message: T,
        deadline: Deadline,
        send: impl FnOnce(TransactionClient<Channel>, Request<T>) -> F,
    ) -> Result<R, v1::Error>
    where
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let request = self.forward.request(message, deadline.left());
        let answer = send(self.forward.transaction(&self.target)?, request)
            .boxed()
            .await;
        answer
            .map(Response::into_inner)
            .map_err(|status| self.failure(&status))
    }

    fn failure(&self, status: &Status) -> v1::Error {
        let (error, ForwardTarget { broker, address }) =
            (v1::Error::from_status(status), &self.target);
        if !error.reason.is_empty() {
            return self.target.unless_unauthenticated(error);
        }
        let message = format!(
            "broker {broker} decides the call and gave no answer at {address} ({error}); send it again"
        );
        v1::Error::new(Reason::OutcomeUnknown, message)
    }
}

/// Validates a transactional id and checks the caller's right on it.
pub(crate) async fn allowed_id(
    caller: &GrpcCaller,
    operation: Operation,
    id: &str,
) -> Result<TransactionalId, v1::Error> {
    let valid = TransactionalId::new(id).map_err(|_| {
        InvalidField::new(
            "transactional_id",
            format_args!("{} bytes long", id.len()),
            "1 to 512 bytes",
        )
    })?;
    caller
        .check(operation, Resource::transactional_id(id))
        .await?;
    if operation != Operation::Describe && id.starts_with(model::group::TRANSFORM_PREFIX) {
        return Err(v1::Error::new(
            Reason::ReservedName,
            model::group::RESERVED_FOR_TRANSFORMS,
        ));
    }
    Ok(valid)
}

served! {
    impl Transaction for TransactionRpcService by call_joined {}
    "InitTransactions" init_transactions(InitTransactionsRequest) -> InitTransactionsResponse => init(deadline);
    "AddPartitions" add_partitions(AddPartitionsRequest) -> AddPartitionsResponse => enlist(deadline);
    "AddOffsets" add_offsets(AddOffsetsRequest) -> AddOffsetsResponse => commit_offsets(deadline);
    "EndTransaction" end_transaction(EndTransactionRequest) -> EndTransactionResponse => end(deadline);
    "ListTransactions" list_transactions(ListTransactionsRequest) -> ListTransactionsResponse => list;
    "DescribeTransaction" describe_transaction(DescribeTransactionRequest) -> DescribeTransactionResponse => describe(deadline);
    "AbortTransaction" abort_transaction(AbortTransactionRequest) -> AbortTransactionResponse => abort(deadline);
    "AbortHangingTransaction" abort_hanging_transaction(AbortHangingTransactionRequest) -> AbortHangingTransactionResponse => abort_hanging(deadline);
}
