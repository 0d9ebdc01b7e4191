//! One response of each kind that the gateway reads.

use iggy_binary_protocol::batch::{BATCH_HEADER_SIZE, BatchHeader};
use iggy_binary_protocol::responses::{clients::*, consumer_groups::*, consumer_offsets::*, messages::*, personal_access_tokens::*};
use iggy_binary_protocol::responses::{streams::*, system::*, topics::*, users::*};

use crate::*;

const NOT_PRIMARY: u32 = 89;

fn frame(header: ReplyHeader, body: &[u8]) -> Vec<u8> {
    let header = ReplyHeader { command: Command::Reply, size: (HEADER_SIZE + body.len()) as u32, client: CLIENT, request: NUMBER, ..header };
    [bytemuck::bytes_of(&header), body].concat()
}

fn raw(body: &[u8]) -> Vec<u8> {
    frame(ReplyHeader { operation: Operation::NonReplicated, ..Default::default() }, body)
}

fn reply(body: impl WireEncode) -> Vec<u8> {
    raw(&body.to_bytes())
}

fn committed(operation: Operation, body: &[u8]) -> Vec<u8> {
    let prepare = PrepareHeader { operation, op: 60, partition_incarnation: CONTEXT.incarnation, ..Default::default() };
    frame(ReplyHeader::from_prepare(&prepare, 0), body)
}

/// A batch of two messages, as the server stores it.
fn stored(base_offset: u64, producer: Option<BatchProducer>) -> Vec<u8> {
    let mut batch = batch_of(&send(producer)).to_vec();
    let mut header = BatchHeader { partition_id: 2, base_offset, base_timestamp: 2000, ..BatchHeader::decode(&batch).unwrap() };
    header.batch_checksum = header.checksum_for_blob(&batch[BATCH_HEADER_SIZE..]);
    header.encode_into(&mut batch);
    batch
}

fn topic() -> TopicHeader {
    TopicHeader {
        id: 1,
        created_at: 2,
        partitions_count: 2,
        size_bytes: 4,
        messages_count: 5,
        name: name("t"),
        options: options(&[
            ("message_expiry", U64, &3_600_000_000u64.to_le_bytes()),
            ("segment_size", U64, &(1u64 << 20).to_le_bytes()),
            ("durability", TEXT, b"persisted"),
            ("replication_factor", U32, &2u32.to_le_bytes()),
        ]),
        derived_options: options(&[
            ("compression_algorithm", TEXT, b"none"),
            ("max_topic_size", U64, &u64::MAX.to_le_bytes()),
            ("messages_required_to_save", U32, &1024u32.to_le_bytes()),
        ]),
    }
}

fn partition(id: u32) -> PartitionResponse {
    PartitionResponse {
        id,
        created_at: 2,
        segments_count: 3,
        current_offset: 21,
        size_bytes: 4,
        messages_count: 22,
        context: PartitionContext { incarnation: 40 + u64::from(id), ..CONTEXT },
        members: vec![7, 4],
        in_sync_members: vec![7],
    }
}

fn user(username: &str) -> UserResponse {
    let (options, derived_options) = (options(&[("a", TEXT, b"b")]), options(&[("c", TEXT, b"d")]));
    UserResponse { id: 1, created_at: 2, status: 1, username: name(username), options, derived_options }
}

fn permissions() -> WirePermissions {
    let topic = WireTopicPermissions { topic_id: 4, manage_topic: false, read_topic: false, poll_messages: true, send_messages: false };
    WirePermissions {
        global: WireGlobalPermissions {
            manage_servers: false,
            read_servers: true,
            manage_users: false,
            read_users: false,
            manage_streams: false,
            read_streams: false,
            manage_topics: false,
            read_topics: false,
            poll_messages: false,
            send_messages: true,
        },
        streams: vec![WireStreamPermissions {
            stream_id: 3,
            manage_stream: false,
            read_stream: true,
            manage_topics: false,
            read_topics: false,
            poll_messages: false,
            send_messages: false,
            topics: vec![topic],
        }],
    }
}

fn stats() -> StatsResponse {
    let (zero, _) = StatsResponse::decode(&[0; 256]).unwrap();
    StatsResponse {
        process_id: 77,
        start_time: 88,
        hostname: "host".into(),
        iggy_server_version: "0.10.0".into(),
        iggy_server_semver: Some(10_000),
        free_disk_space: 5,
        total_disk_space: 6,
        open_files_count: 7,
        open_files_limit: 8,
        ..zero
    }
}

fn waited() -> Vec<u8> {
    let records = stored(20, None);
    let found = FetchMessagesSectionHeader {
        partition_id: 2,
        status: STATUS_OK,
        current_offset: 21,
        messages_count: 2,
        context: CONTEXT,
        next_offset: 22,
        records_len: records.len() as u32,
    };
    let moved = FetchMessagesSectionHeader { partition_id: 0, status: NOT_PRIMARY, current_offset: 0, messages_count: 0, records_len: 0, ..found };
    let sections = vec![FetchMessagesSection { header: moved, records: &[] }, FetchMessagesSection { header: found, records: &records }];
    raw(&FetchMessagesResponse { sections }.to_bytes().unwrap())
}

pub fn all() -> Vec<(&'static str, Vec<u8>)> {
    let client = |port| ClientResponse { client_id: port, user_id: 1, transport: 1, address: format!("127.0.0.1:{port}"), consumer_groups_count: 0 };
    let node = |replica_id, role| ClusterNodeResponse {
        replica_id,
        name: format!("n{replica_id}"),
        ip: format!("10.0.0.{replica_id}"),
        tcp_port: 8090,
        quic_port: 8080,
        http_port: 3000,
        websocket_port: 8092,
        role,
        status: 0,
    };
    let option =
        |key, kind, default: &'static [u8]| OptionDescriptor { key: name(key), kind, flags: 16, default_value: default.into(), description: "text".into() };
    let (options, derived_options) = (WireOptions::empty(), options(&[("c", TEXT, b"d")]));
    let stream = StreamResponse { id: 1, created_at: 2, topics_count: 1, size_bytes: 4, messages_count: 5, name: name("s"), options, derived_options };
    let other = StreamResponse { name: name("other"), ..stream.clone() };
    let encrypted = StreamResponse { derived_options: crate::options(&[("encryption_key_source", TEXT, b"stream")]), ..stream.clone() };
    let group = |group, members_count| ConsumerGroupResponse { id: 1, partitions_count: 3, members_count, name: name(group) };
    let token = |token, expiry_at| PersonalAccessTokenResponse { name: name(token), expiry_at };
    let sent = SendMessagesConfirmationResponse { stream_id: 1, topic_id: 1, partition_id: 2, base_offset: 20 };
    let polled = PollMessagesResponseHeader { partition_id: 2, current_offset: 23, messages_count: 4, context: CONTEXT };
    let wrong_version = EvictionHeader::incompatible_protocol(0, 0, 0, CLIENT, IGGY_PROTOCOL_VERSION, IGGY_PROTOCOL_VERSION_MIN);
    let mut rejection = [0; REJECTION_SECTION_LEN];
    write_rejection_section(&mut rejection, 2013);

    vec![
        ("committed", committed(Operation::StoreConsumerOffset, &[0; 4])),
        ("rejected", committed(Operation::CreateTopic, &rejection)),
        ("not_primary", frame(ReplyHeader { status: NOT_PRIMARY, ..Default::default() }, &[])),
        ("wrong_version", bytemuck::bytes_of(&wrong_version).to_vec()),
        ("wrong_password", bytemuck::bytes_of(&EvictionHeader::new(0, 0, 0, CLIENT, EvictionReason::InvalidCredentials)).to_vec()),
        (
            "session",
            reply(LoginRegisterResponse { user_id: 1, session: SESSION, server_protocol_version: IGGY_PROTOCOL_VERSION, server_version: name("0.10.0") }),
        ),
        ("me", reply(ClientDetailsResponse { client: client(5000), consumer_groups: vec![] })),
        ("clients", reply(GetClientsResponse { clients: vec![client(5000), client(5001)] })),
        ("cluster", reply(ClusterMetadataResponse { name: "c".into(), nodes: vec![node(7, 1), node(4, 0)] })),
        ("options", reply(DescribeOptionsResponse { entries: vec![option("durability", TEXT, b"replicated"), option("replication_factor", U32, b"")] })),
        ("stats", reply(stats())),
        ("route", reply(PartitionRouteResponse { incarnation: 42, metadata_op: 50, view: 6, partitions_count: 3, primary_replica: 7 })),
        ("streams", reply(GetStreamsResponse { streams: vec![stream.clone(), other] })),
        ("encrypted_stream", reply(GetStreamResponse { stream: encrypted, topics: vec![topic()] })),
        ("groups", reply(GetConsumerGroupsResponse { groups: vec![group("busy", 2), group("idle", 0)] })),
        ("tokens", reply(GetPersonalAccessTokensResponse { tokens: vec![token("lasting", 0), token("expiring", 9)] })),
        ("offset", reply(ConsumerOffsetResponse { partition_id: 2, current_offset: 21, stored_offset: 7 })),
        ("stream", reply(GetStreamResponse { stream, topics: vec![topic()] })),
        ("topics", reply(GetTopicsResponse { topics: vec![topic(), topic()] })),
        ("topic", reply(GetTopicResponse { topic: topic(), partitions: vec![partition(0), partition(1)] })),
        ("users", reply(GetUsersResponse { users: vec![user("iggy"), user("alice")] })),
        ("user", reply(UserDetailsResponse { user: user("alice"), permissions: Some(permissions()) })),
        ("user_without_permissions", reply(UserDetailsResponse { user: user("alice"), permissions: None })),
        ("sent", committed(Operation::SendMessages, &SendMessagesResponse { confirmations: vec![sent] }.to_bytes())),
        ("polled", raw(&[&polled.to_bytes()[..], &stored(20, None), &stored(22, BatchProducer::new(8, 1, 100))].concat())),
        ("waited", waited()),
    ]
}
