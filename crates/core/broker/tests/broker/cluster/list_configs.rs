//! Several brokers edit one list config at once.

use std::collections::{BTreeMap, BTreeSet};

use broker::ConfigListEdit;
use broker_fixture::{Stage, eventually, name};
use futures_util::future::join_all;

const LIST: &str = "leader.replication.throttled.replicas";

#[tokio::test]
async fn no_edit_of_a_list_config_is_lost() {
    let stage = Stage::calm(3).await;
    let topic = name("t");
    stage.create(0, "t", 1, 3).await;
    let edit = async |broker: u32, edit: ConfigListEdit| {
        let lists = BTreeMap::from([(LIST.to_owned(), edit)]);
        eventually("the edit is stored", async || {
            let set = BTreeMap::new();
            let remove = BTreeSet::new();
            let edited = (stage.broker(broker)).edit_topic(&topic, set, remove, &lists, false);
            edited.await.is_ok()
        })
        .await;
    };
    edit(0, ConfigListEdit::Append("0:0,0:9".to_owned())).await;
    join_all([
        edit(0, ConfigListEdit::Subtract("0:9".to_owned())),
        edit(1, ConfigListEdit::Append("0:1".to_owned())),
        edit(2, ConfigListEdit::Append("0:2".to_owned())),
    ])
    .await;
    eventually("the list shows all three edits", async || {
        let configs = stage.broker(0).topic(&topic).unwrap().configs;
        let list = configs.iter().find(|it| it.name == LIST).unwrap();
        BTreeSet::from_iter(list.value.split(',')) == BTreeSet::from(["0:0", "0:1", "0:2"])
    })
    .await;
}
