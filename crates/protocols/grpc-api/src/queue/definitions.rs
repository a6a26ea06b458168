//! Creates, lists, describes, purges and deletes queues.

use std::sync::Arc;

use model::access::Operation;
use queue_service::{QueueDeclaration, QueueDefinition, QueueService, WantedStorage};
use queue_service::{QueueDeclared, QueueRights};
use rpc::{Reason, v1};

use super::arguments::RequestedArguments;
use super::listing::{first_page, queues_after, refresh_vhost};
use super::{QueueRpcService, describe};
use crate::access::GrpcCaller;
use crate::amqp_fields;
use crate::numbers::count;
use crate::page;

impl QueueRpcService {
    pub(super) async fn declare(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateQueueRequest,
    ) -> Result<v1::CreateQueueResponse, v1::Error> {
        // Nothing of the lookup shows before the caller's rights are checked.
        let refreshed = self.queues.refresh_topology().await;
        let (declaration, is_new) = allowed_declaration(&self.queues, caller, request)?;
        refreshed.map_err(rpc_errors::queue)?;
        // A stream's topic counts against the quota as any other.
        if is_new
            && let Ok(WantedStorage::Stream { is_own: true, .. }) = declaration.wanted_storage()
        {
            caller.charge_topic_change(1)?;
        }
        let change = caller.begin_change(format!("created {}", audited(&declaration)));
        let declared = self.queues.declare_queue(declaration).await;
        let change = change.unless(matches!(declared, Ok(QueueDeclared { is_new: false, .. })));
        let QueueDeclared { queue, is_new } =
            change.finish_with(declared.map_err(rpc_errors::queue))?;
        let queue = Some(describe::info(&queue, None));
        Ok(v1::CreateQueueResponse {
            queue,
            created: is_new,
        })
    }

    pub(super) async fn remove(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteQueueRequest,
    ) -> Result<v1::DeleteQueueResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Delete, &request.vhost, &request.queue)
            .await?;
        caller.require(|who| who.check_deleted_with(&queue))?;
        if queue.own_topic().is_some() {
            caller.charge_topic_change(1)?;
        }
        let change = caller.begin_change(format!("deleted {}", audited(&queue.declared)));
        let deleted =
            self.queues
                .delete_queue_counting_all(&queue, request.if_unused, request.if_empty);
        let messages = count(change.finish_with(deleted.await.map_err(rpc_errors::queue))?);
        Ok(v1::DeleteQueueResponse { messages })
    }

    pub(super) async fn purge(
        &self,
        caller: &GrpcCaller,
        request: v1::PurgeQueueRequest,
    ) -> Result<v1::PurgeQueueResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let change = caller.begin_change(format!("purged {}", audited(&queue.declared)));
        let purged = self.queues.purge_queue(&queue).await;
        let messages = count(change.finish_with(purged.map_err(rpc_errors::queue))?);
        Ok(v1::PurgeQueueResponse { messages })
    }

    pub(super) async fn status(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribeQueueRequest,
    ) -> Result<v1::DescribeQueueResponse, v1::Error> {
        // A deletion or a policy that another broker has acknowledged must show.
        let refreshed = self.queues.refresh_topology().await;
        refreshed.map_err(rpc_errors::queue)?;
        let queue = self
            .find(caller, Operation::Describe, &request.vhost, &request.queue)
            .await?;
        let status = self.queues.queue_status(&queue).await;
        let status = status.map_err(rpc_errors::queue)?;
        let partitions = status.partitions.iter().filter(|_| queue.topic().is_some());
        let partitions = partitions.map(|(partition, counts)| v1::QueuePartition {
            partition: rpc::wire_partition(*partition),
            counts: Some(describe::counts(counts)),
            start_offset: counts.window_start.map(rpc::wire_offset),
        });
        Ok(v1::DescribeQueueResponse {
            queue: Some(describe::info(&queue, Some(&status.total))),
            partitions: partitions.collect(),
        })
    }

    pub(super) async fn queue_page(
        &self,
        caller: &GrpcCaller,
        request: v1::ListQueuesRequest,
    ) -> Result<v1::ListQueuesResponse, v1::Error> {
        caller.check_admitted()?;
        let vhost = amqp_fields::vhost(&request.vhost)?;
        refresh_vhost(&self.queues, &vhost).await?;
        let (queues, has_more) = self.visible_queues(caller, &vhost, &request)?;
        caller.check_still_admitted()?;
        let totals = self.queues.queue_totals(&queues).await;
        let last = queues.last().filter(|_| has_more);
        let infos = queues.iter().zip(totals);
        let infos = infos.map(|(queue, counts)| describe::info(queue, counts.as_ref()));
        Ok(v1::ListQueuesResponse {
            queues: infos.collect(),
            next_page_token: (last.map(|last| page::token(&last.path().name))).unwrap_or_default(),
        })
    }

    fn visible_queues(
        &self,
        caller: &GrpcCaller,
        vhost: &str,
        request: &v1::ListQueuesRequest,
    ) -> Result<(Vec<Arc<QueueDefinition>>, bool), v1::Error> {
        let size = page::size(request.page_size)?;
        let after = page::position(&request.page_token, |name| Some(Arc::from(name)))?;
        let prefix = request.prefix.as_str();
        let visible = queues_after(&self.queues, vhost, after)
            .skip_while(|queue| *queue.path().name < *prefix)
            .take_while(|queue| queue.path().name.starts_with(prefix))
            .filter(|queue| caller.identity.may_queue(Operation::Describe, queue.path()));
        Ok(first_page(visible, size, |queue| &queue.declared.arguments))
    }
}

/// Reads a request and checks the caller's rights. Also returns whether the local topology lacks the queue.
pub fn allowed_declaration(
    queues: &QueueService,
    caller: &GrpcCaller,
    request: v1::CreateQueueRequest,
) -> Result<(QueueDeclaration, bool), v1::Error> {
    amqp_fields::name("name", &request.name)?;
    amqp_fields::check_new_name("name", &request.name)?;
    let path = amqp_fields::queue_path(&request.vhost, &request.name)?;
    let (is_durable, is_auto_delete) = (!request.transient, request.auto_delete);
    let requested = RequestedArguments::read(request)?;
    let existing = queues.topology(|known| {
        let queue = known.queue(&path.vhost, &path.name).ok()?;
        Some(queue.declared.arguments.clone())
    });
    let lifts_attempts = existing
        .as_ref()
        .is_some_and(|old| requested.lifts_attempts_of(old));
    let mut declaration = QueueDeclaration {
        path,
        is_durable,
        is_auto_delete,
        owner: None,
        arguments: requested.completed(existing.as_ref()),
        share_group: None,
    };
    caller.require(|who| who.check_declare(queues, &mut declaration))?;
    if lifts_attempts {
        let message = format!(
            "{} exists with a limit of attempts; delete it first",
            declaration.path
        );
        return Err(v1::Error::new(Reason::DeclaredDifferently, message));
    }
    if existing.is_none() && declaration.path.name.starts_with("amq.") {
        let message = "queue names that start with `amq.` are reserved; choose another";
        return Err(v1::Error::new(Reason::ReservedName, message));
    }
    Ok((declaration, existing.is_none()))
}

/// A queue's name in the audit log.
pub(super) fn audited(queue: &QueueDeclaration) -> String {
    format!(
        "queue {:?} in vhost {:?}",
        queue.path.name, queue.path.vhost
    )
}
