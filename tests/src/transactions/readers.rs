//! Readers of committed records, of partitions' ends and of groups' offsets.

use checker::transactions::{EndsRead, OffsetRead, Partition, RecordsRead};
use model::Isolation::{ReadCommitted, ReadUncommitted};

use super::{LoadClient, Reply, Request, Target, TransactionTransport, batches};

/// One reader's way through a partition, from its start.
struct Cursor {
    reader: u64,
    partition: Partition,
    next: u64,
    /// The partition's end, once the producers have stopped.
    end: Option<u64>,
}

impl Cursor {
    fn new<T: TransactionTransport>(client: &LoadClient<T>, partition: Partition) -> Self {
        Self {
            reader: client.stage.count("reader"),
            partition,
            next: 0,
            end: None,
        }
    }

    /// Fetches once, and returns whether that has reached the last stable offset.
    async fn fetch<T: TransactionTransport>(
        &mut self,
        client: &mut LoadClient<T>,
        broker: u32,
    ) -> Option<bool> {
        let (partition, from, began) = (self.partition, self.next, client.stage.now());
        // Small fetches begin and end inside transactions.
        let bytes_max = 1 << (7 + client.chance.below(8));
        let request = Request::Fetch {
            partition,
            from,
            bytes_max,
        };
        let Ok(Reply::Fetched(fetched)) = client.ask_at(broker, request).await else {
            return None;
        };
        let (stage, last_stable) = (&client.stage, fetched.last_stable);
        let report = |error| {
            stage.violation(format!(
                "{partition:?} from {from} at broker {broker}: {error}"
            ))
        };
        let (records, next) = batches::committed(fetched, from).map_err(report).ok()?;
        stage.state().history.reads.push(RecordsRead {
            reader: self.reader,
            partition,
            broker,
            began,
            ended: stage.now(),
            from,
            next,
            records,
            last_stable,
            is_last: self.end.is_some_and(|end| next >= end),
        });
        self.next = next;
        Some(next >= last_stable)
    }

    async fn fetch_from_leader<T: TransactionTransport>(
        &mut self,
        client: &mut LoadClient<T>,
    ) -> Option<bool> {
        let leader = client.reach(&Target::Partition(self.partition)).await;
        self.fetch(client, leader).await
    }
}

/// Stays close to the last stable offset.
pub(super) async fn tail<T: TransactionTransport>(mut client: LoadClient<T>, partition: Partition) {
    let mut cursor = Cursor::new(&client, partition);
    loop {
        cursor.fetch_from_leader(&mut client).await;
        client.rest_up_to(2 * client.stage.settings.pause).await;
    }
}

/// Reads from the start again and again, and sometimes stalls for nearly as long as tombstones are kept.
pub(super) async fn replay<T: TransactionTransport>(
    mut client: LoadClient<T>,
    partition: Partition,
) {
    let (mut cursor, settings) = (Cursor::new(&client, partition), client.stage.settings);
    loop {
        if cursor.fetch_from_leader(&mut client).await == Some(true) {
            cursor = Cursor::new(&client, partition);
        }
        let longest = match client.chance.below(8) {
            0 => settings.delete_retention,
            _ => 2 * settings.pause,
        };
        client.rest_up_to(longest).await;
    }
}

/// Reads all of each replica, which leads meanwhile.
pub(super) async fn read_replicas<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    partition: Partition,
    end: u64,
) {
    for broker in client.stage.transport.replicas(partition).await {
        let mut cursor = Cursor {
            end: Some(end),
            ..Cursor::new(client, partition)
        };
        loop {
            let from = cursor.next;
            match cursor.fetch(client, broker).await {
                Some(_) if cursor.next >= end => break,
                Some(_) if cursor.next > from => continue,
                _ => client.stage.transport.hand_over(partition, broker).await,
            }
            client.rest().await;
        }
        client.stage.count("replica read");
    }
}

pub(super) async fn watch_ends<T: TransactionTransport>(
    mut client: LoadClient<T>,
    partition: Partition,
) {
    loop {
        read_ends(&mut client, partition).await;
        client.rest_up_to(5 * client.stage.settings.pause).await;
    }
}

/// Waits until no transaction is open, and returns the partition's end.
pub(super) async fn await_stable<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    partition: Partition,
) -> u64 {
    loop {
        match read_ends(client, partition).await {
            Some(ends) if ends.last_stable >= ends.high_watermark => return ends.last_stable,
            _ => client.rest_up_to(5 * client.stage.settings.pause).await,
        }
    }
}

async fn read_ends<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    partition: Partition,
) -> Option<EndsRead> {
    let latest = |isolation| Request::Latest(partition, isolation);
    let ends = EndsRead {
        partition,
        began: client.stage.now(),
        last_stable: client.ask(latest(ReadCommitted)).await?.offset()?,
        high_watermark: client.ask(latest(ReadUncommitted)).await?.offset()?,
        ended: client.stage.now(),
    };
    client.stage.state().history.ends.push(ends);
    Some(ends)
}

/// Reads the offsets of the latest transactions.
pub(super) async fn watch_offsets<T: TransactionTransport>(mut client: LoadClient<T>) {
    loop {
        client.rest_up_to(2 * client.stage.settings.pause).await;
        let chosen = {
            let transactions = &client.stage.state().history.transactions;
            let mut latest = transactions.iter().rev().filter_map(|it| it.offset.clone());
            latest.nth(client.chance.below(4) as usize)
        };
        if let Some((group, _)) = chosen {
            read_offset(&mut client, &group).await;
        }
    }
}

/// `None` also while the offset is not stable.
pub(super) async fn read_offset<T: TransactionTransport>(
    client: &mut LoadClient<T>,
    group: &str,
) -> Option<()> {
    let read = OffsetRead {
        group: group.to_owned(),
        began: client.stage.now(),
        offset: client
            .ask(Request::StableOffset(group.to_owned()))
            .await?
            .offset(),
        ended: client.stage.now(),
    };
    client.stage.state().history.offsets.push(read);
    Some(())
}
