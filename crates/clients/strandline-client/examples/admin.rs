//! Creates a topic and prints each group's lag: `cargo run -p strandline-client --example admin -- 127.0.0.1:7700`.

use std::error::Error;

use strandline_client::{Client, NewTopic};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1);
    let client = Client::connect(address.as_deref().unwrap_or("127.0.0.1:7700"))?;
    let admin = client.admin();
    if admin.find_topic("readings").await?.is_none() {
        let readings = NewTopic {
            name: "readings".to_owned(),
            partitions: Some(4),
            ..NewTopic::default()
        };
        admin.create_topic(readings).await?;
    }
    for listing in admin.list_groups().await?.groups {
        let group = admin.describe_group(&listing.group).await?;
        let lags = group.partitions.iter().filter_map(|one| one.lag);
        println!("{} is {} records behind", listing.group, lags.sum::<u64>());
    }
    Ok(())
}
