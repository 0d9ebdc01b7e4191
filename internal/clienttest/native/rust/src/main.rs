//! Runs one command of Apache Iggy's Rust client for each line of input, and prints one line
//! with its result. The arguments are a connection string and the name of a stream.

use iggy::prelude::*;
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

type Outcome = Result<String, Box<dyn Error>>;

struct Session {
    client: IggyClient,
    stream_name: String,
    stream: Identifier,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = std::env::args().collect();
    let [_, connection, stream] = args.as_slice() else {
        return Err("usage: iggy-native-client CONNECTION_STRING STREAM".into());
    };
    let session = Session {
        client: IggyClient::from_connection_string(connection)?,
        stream_name: stream.clone(),
        stream: Identifier::named(stream)?,
    };
    session.client.connect().await?;
    // The client's background tasks must run while the program waits for input.
    while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        let line = line?;
        let words: Vec<&str> = line.split_whitespace().collect();
        match session.run(&words).await {
            Ok(result) => println!("{result}"),
            Err(error) => match error.downcast_ref::<IggyError>() {
                Some(error) => println!("error {}", error.as_code()),
                None => println!("error: {error}"),
            },
        }
    }
    Ok(())
}

impl Session {
    async fn run(&self, words: &[&str]) -> Outcome {
        let client = &self.client;
        match *words {
            ["login", name, password] => {
                let identity = client.login_user(name, password).await?;
                return Ok(format!("user {}", identity.user_id));
            }
            ["logout"] => client.logout_user().await?,
            ["create-user", name, password] => {
                let options = UserCreateOptions::default();
                client.create_user(name, password, UserStatus::Active, None, &options).await?;
            }
            ["server"] => return self.describe_server().await,
            ["create-stream"] => {
                client.create_stream(&self.stream_name, &StreamCreateOptions::default()).await?;
            }
            ["create", topic, partitions, factor] => {
                let options = TopicCreateOptions {
                    partitions_count: Some(partitions.parse()?),
                    replication_factor: Some(factor.parse()?),
                    durability: Durability::Persisted,
                    ..Default::default()
                };
                client.create_topic(&self.stream, topic, &options).await?;
            }
            [command, topic, ref rest @ ..] => return self.run_on_topic(command, &Identifier::named(topic)?, rest).await,
            _ => return Err("unknown command".into()),
        }
        Ok("ok".into())
    }

    async fn run_on_topic(&self, command: &str, topic: &Identifier, args: &[&str]) -> Outcome {
        let (client, stream, consumer) = (&self.client, &self.stream, &Consumer::default());
        match (command, args) {
            ("describe", []) => return self.describe_topic(topic).await,
            ("delete", []) => client.delete_topic(stream, topic).await?,
            ("grow", [count]) => client.create_partitions(stream, topic, count.parse()?).await?,
            ("rename", [name]) => {
                let options = TopicUpdateOptions { name: Some(name.to_string()), ..Default::default() };
                client.update_topic(stream, topic, &options).await?;
            }
            ("send", [partition, payloads @ ..]) => {
                let partition = Partitioning::partition_id(partition.parse()?);
                return base_offset(client.send_messages(stream, topic, &partition, &mut messages(payloads)?).await?);
            }
            ("produce", [partition, epoch, sequence, payloads @ ..]) => {
                let producer = BatchProducer::new(7, epoch.parse()?, sequence.parse()?).ok_or("invalid producer")?;
                let mut batch = messages(payloads)?;
                return base_offset(client.send_producer_messages(stream, topic, partition.parse()?, producer, &mut batch).await?);
            }
            ("poll", [partition, offset, wait_ms, max_bytes]) => {
                let wait = IggyDuration::from(Duration::from_millis(wait_ms.parse()?));
                let options = PollOptions { max_bytes: max_bytes.parse()?, ..PollOptions::wait(wait) };
                let start = PollingStrategy::offset(offset.parse()?);
                let polled = client.poll_messages(stream, topic, partition.parse()?, consumer, &start, options).await?;
                return Ok(list(&polled).join(" "));
            }
            ("inspect", [partition, offset]) => return self.inspect(topic, partition.parse()?, offset.parse()?).await,
            ("read", [partitions, count]) => return self.read(topic, partitions.parse()?, count.parse()?).await,
            ("store", [partition, offset]) => {
                let partition = Some(partition.parse()?);
                client.store_consumer_offset(consumer, stream, topic, partition, offset.parse()?).await?;
                let stored = client.get_consumer_offset(consumer, stream, topic, partition).await?;
                return Ok(format!("stored {}", stored.ok_or("no offset")?.stored_offset));
            }
            _ => return Err("unknown command".into()),
        }
        Ok("ok".into())
    }

    async fn describe_server(&self) -> Outcome {
        let version = self.client.get_stats().await?.iggy_server_version;
        let nodes = self.client.get_cluster_metadata().await?.nodes.len();
        let users = self.client.get_users().await?.len();
        let streams = self.client.get_streams().await?.len();
        let options = self.client.describe_options(OptionsScope::Topic).await?;
        let updatable: Vec<String> = options.into_iter().filter(|o| o.updatable).map(|o| o.key).collect();
        Ok(format!("{version} nodes={nodes} users={users} streams={streams} updatable={}", updatable.join(",")))
    }

    /// Lists the members of each partition.
    async fn describe_topic(&self, topic: &Identifier) -> Outcome {
        let Some(details) = self.client.get_topic(&self.stream, topic).await? else {
            return Ok("none".into());
        };
        let stream = self.client.get_stream(&self.stream).await?.ok_or("no stream")?;
        let listed = self.client.get_topics(&self.stream).await?;
        if [stream.topics, listed].iter().any(|topics| topics.iter().all(|t| t.id != details.id)) {
            return Err("the topic is not listed".into());
        }
        let members: Vec<Vec<u8>> = details.partitions.into_iter().map(|p| p.members).collect();
        Ok(format!("{members:?}"))
    }

    /// Shows one message with its origin time and headers.
    async fn inspect(&self, topic: &Identifier, partition: u32, offset: u64) -> Outcome {
        let (consumer, start) = (Consumer::default(), PollingStrategy::offset(offset));
        let options = PollOptions::wait(IggyDuration::from(Duration::from_secs(30)));
        let polled = self.client.poll_messages(&self.stream, topic, partition, &consumer, &start, options).await?;
        let message = polled.messages.first().ok_or("no message")?;
        let mut fields = vec![text(&message.payload), message.header.origin_timestamp.to_string()];
        for (key, value) in message.user_headers_map()?.unwrap_or_default() {
            fields.push(format!("{}={}", text(key.as_bytes()), text(value.as_bytes())));
        }
        fields[2..].sort();
        Ok(fields.join(" "))
    }

    /// Reads messages from all partitions with fetches, and sorts them.
    async fn read(&self, topic: &Identifier, partitions: u32, count: usize) -> Outcome {
        let builder = self.client.reader(&self.stream, topic, &Consumer::default());
        let mut reader = builder.partitions(0..partitions).start(PollingStrategy::offset(0)).build().await?;
        let mut all = Vec::new();
        while all.len() < count {
            all.extend(list(&reader.next().await.map_err(|error| format!("{error:?}"))?));
        }
        reader.close().await?;
        all.sort();
        Ok(all.join(" "))
    }
}

fn messages(payloads: &[&str]) -> Result<Vec<IggyMessage>, IggyError> {
    let headers = BTreeMap::from([(HeaderKey::try_from("from")?, HeaderValue::try_from("rust")?)]);
    let message = |payload: &&str| IggyMessage::builder().payload(payload.to_string().into()).user_headers(headers.clone()).build();
    payloads.iter().map(message).collect()
}

fn base_offset(response: SendMessagesResponse) -> Outcome {
    Ok(format!("offset {}", response.confirmations.first().ok_or("no confirmation")?.base_offset))
}

/// Formats each message as partition/offset:payload.
fn list(polled: &PolledMessages) -> Vec<String> {
    let format = |m: &IggyMessage| format!("{}/{}:{}", polled.partition_id, m.header.offset, text(&m.payload));
    polled.messages.iter().map(format).collect()
}

fn text(bytes: &[u8]) -> String {
    bytes.escape_ascii().to_string()
}
