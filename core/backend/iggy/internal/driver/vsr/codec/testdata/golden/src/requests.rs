//! What each request of the gateway must mean to the crate.

use iggy_binary_protocol::codes::*;
use iggy_binary_protocol::requests::users::login_register::BindSecret;
use iggy_binary_protocol::requests::{consumer_groups::*, consumer_offsets::*, messages::*, partitions::*, personal_access_tokens::*};
use iggy_binary_protocol::requests::{segments::*, streams::*, system::*, topics::*, users::*};

use crate::*;

/// Panics unless the frame is the one that Apache's client would send.
pub fn check(request: &str, frame: &[u8]) {
    let (head, body) = frame.split_at(HEADER_SIZE);
    let code = check_body(request, body);
    let header: RequestHeader = bytemuck::checked::try_pod_read_unaligned(head).unwrap();
    header.validate().unwrap();

    let (number, session) = if header.operation == Operation::Register { (0, 0) } else { (NUMBER, SESSION) };
    let mut expected = RequestHeader::for_request(code, CLIENT, number, session, body).unwrap();
    if expected.request_checksum != 0 {
        expected.request_checksum = 9; // instead of a random one
    }
    if expected.operation.is_partition() || code == POLL_MESSAGES_CODE || code == POLL_MESSAGES_DEFERRED_CODE {
        CONTEXT.stamp(&mut expected);
    }
    assert_eq!(head, bytemuck::bytes_of(&expected));
}

/// Checks that the whole body decodes, to the expected value.
fn same<T: WireDecode + WireEncode>(body: &[u8], code: u32, expected: T) -> u32 {
    let (decoded, length) = T::decode(body).unwrap();
    assert_eq!(length, body.len());
    assert_eq!(decoded.to_bytes(), expected.to_bytes());
    assert_eq!(body, expected.to_bytes());
    code
}

/// Returns the command code.
fn check_body(request: &str, b: &[u8]) -> u32 {
    let (stream_id, topic_id) = (id("s"), id("t"));
    let version_info = ClientVersionInfo { protocol_version: IGGY_PROTOCOL_VERSION, sdk_name: name("iggy-kafka-gateway"), sdk_version: name("1") };
    let bind_secret = BindSecret::new(Box::new([5; 32]));
    let consumer = WireConsumer::consumer(WireIdentifier::numeric(0));
    let poll = |strategy, count| {
        let (consumer, stream_id, topic_id) = (consumer.clone(), id("s"), id("t"));
        same(b, POLL_MESSAGES_CODE, PollMessagesRequest { consumer, stream_id, topic_id, partition_id: Some(2), strategy, count, auto_commit: false })
    };
    let get_offset = |consumer| {
        same(b, GET_CONSUMER_OFFSET_CODE, GetConsumerOffsetRequest { consumer, stream_id: id("s"), topic_id: id("t"), partition_id: Some(2) })
    };
    let (hour, gibibyte, mebibyte) = (3_600_000_000u64.to_le_bytes(), (1u64 << 30).to_le_bytes(), (1u64 << 20).to_le_bytes());
    let retention: [(&str, u8, &[u8]); 2] = [("message_expiry", U64, &hour), ("max_topic_size", U64, &gibibyte)];

    match request {
        "register" => same(
            b,
            LOGIN_REGISTER_CODE,
            LoginRegisterRequest { version_info, bind_secret, username: name("iggy"), password: "secret".into(), client_context: None },
        ),
        "register_token" => {
            same(b, LOGIN_REGISTER_WITH_PAT_CODE, LoginRegisterWithPatRequest { version_info, bind_secret, token: "token".into(), client_context: None })
        }
        "bind" => {
            let identity = SessionIdentity { client_id: CLIENT, session: SESSION, metadata_watermark: SESSION };
            same(b, BIND_SESSION_CODE, BindSessionRequest { version_info, identity, bind_secret })
        }
        "logout" => same(b, LOGOUT_USER_CODE, LogoutUserRequest),
        "ping" => same(b, PING_CODE, PingRequest),
        "get_stats" => same(b, GET_STATS_CODE, GetStatsRequest),
        "get_cluster" => same(b, GET_CLUSTER_METADATA_CODE, GetClusterMetadataRequest),
        "describe_options" => same(b, DESCRIBE_OPTIONS_CODE, DescribeOptionsRequest { scope: OPTIONS_SCOPE_TOPIC }),
        "get_me" => same(b, GET_ME_CODE, GetMeRequest),
        "get_clients" => same(b, GET_CLIENTS_CODE, GetClientsRequest),
        "get_user" => same(b, GET_USER_CODE, GetUserRequest { user_id: id("iggy") }),
        "get_users" => same(b, GET_USERS_CODE, GetUsersRequest),
        "delete_token" => same(b, DELETE_PERSONAL_ACCESS_TOKEN_CODE, DeletePersonalAccessTokenRequest { name: name("barrier") }),
        "create_stream" => same(b, CREATE_STREAM_CODE, CreateStreamRequest { name: name("s"), options: WireOptions::empty() }),
        "delete_stream" => same(b, DELETE_STREAM_CODE, DeleteStreamRequest { stream_id }),
        "get_stream" => same(b, GET_STREAM_CODE, GetStreamRequest { stream_id }),
        "create_topic" => {
            let fixed: [(&str, u8, &[u8]); 4] = [
                ("segment_size", U64, &mebibyte),
                ("messages_required_to_save", U32, &1u32.to_le_bytes()),
                ("durability", TEXT, b"persisted"),
                ("replication_factor", U32, &2u32.to_le_bytes()),
            ];
            let options = options(&[&retention[..], &fixed].concat());
            same(b, CREATE_TOPIC_CODE, CreateTopicRequest { stream_id, partitions_count: 3, name: name("t"), options })
        }
        "update_topic" => {
            let target = ResourceTarget::Topic { stream_id, topic_id };
            same(b, UPDATE_RESOURCE_CODE, UpdateResourceRequest { target, reset: Vec::new().try_into().unwrap(), options: options(&retention) })
        }
        "get_topic" => same(b, GET_TOPIC_CODE, GetTopicRequest { stream_id, topic_id }),
        "get_topics" => same(b, GET_TOPICS_CODE, GetTopicsRequest { stream_id }),
        "delete_topic" => same(b, DELETE_TOPIC_CODE, DeleteTopicRequest { stream_id, topic_id }),
        "create_partitions" => same(b, CREATE_PARTITIONS_CODE, CreatePartitionsRequest { stream_id, topic_id, partitions_count: 2 }),
        "delete_segments" => same(b, DELETE_SEGMENTS_CODE, DeleteSegmentsRequest { stream_id, topic_id, partition_id: 2, segments_count: 4 }),
        "get_route" => same(b, GET_PARTITION_ROUTE_CODE, GetPartitionRouteRequest { stream_id, topic_id, partition_id: 2 }),
        "send" => {
            assert_eq!(SendMessagesHeader::decode(&b[4..]).unwrap().0.messages_count, 2);
            batch::decode_batch_slice(batch_of(b)).unwrap(); // verifies every checksum
            assert_eq!(b, send(None));
            SEND_MESSAGES_CODE
        }
        "poll" => poll(WirePollingStrategy::offset(7), 100),
        "poll_first" => poll(WirePollingStrategy::first(), 1),
        "poll_last" => poll(WirePollingStrategy::last(), 1),
        "poll_time" => poll(WirePollingStrategy::timestamp(9), 1),
        "poll_limited" => {
            let strategy = WirePollingStrategy::offset(7);
            let poll = PollMessagesRequest { consumer, stream_id, topic_id, partition_id: Some(2), strategy, count: 100, auto_commit: false };
            let request = DeferredPollMessagesRequest { poll, wait_us: 0, min_count: 1, max_bytes: 8 << 20, request_timeout_us: 60_000_000 };
            same(b, POLL_MESSAGES_DEFERRED_CODE, request)
        }
        "create_group" => same(b, CREATE_CONSUMER_GROUP_CODE, CreateConsumerGroupRequest { stream_id, topic_id, name: name("barrier") }),
        "delete_offset" => {
            let consumer = WireConsumer::consumer(id("barrier"));
            same(b, DELETE_CONSUMER_OFFSET_CODE, DeleteConsumerOffsetRequest { consumer, stream_id, topic_id, partition_id: Some(2), ack: AckLevel::Quorum })
        }
        "store_offset" => {
            let consumer = WireConsumer { kind: KIND_EXTERNAL_GROUP, id: id("barrier") };
            let store = StoreConsumerOffsetRequest { consumer, stream_id, topic_id, partition_id: Some(2), offset: 0, ack: AckLevel::Quorum };
            same(b, STORE_CONSUMER_OFFSET_CODE, store)
        }
        "store_pin" => {
            let consumer = WireConsumer::consumer(id("pin"));
            let store = StoreConsumerOffsetRequest { consumer, stream_id, topic_id, partition_id: Some(2), offset: 7, ack: AckLevel::Quorum };
            same(b, STORE_CONSUMER_OFFSET_CODE, store)
        }
        "get_pin" => get_offset(WireConsumer::consumer(id("pin"))),
        "get_group_offset" => get_offset(WireConsumer::consumer_group(id("g"))),
        "get_external_offset" => get_offset(WireConsumer::external_group(id("g"))),
        "get_groups" => same(b, GET_CONSUMER_GROUPS_CODE, GetConsumerGroupsRequest { stream_id, topic_id }),
        "get_streams" => same(b, GET_STREAMS_CODE, GetStreamsRequest),
        "get_tokens" => same(b, GET_PERSONAL_ACCESS_TOKENS_CODE, GetPersonalAccessTokensRequest),
        "create_encrypted_stream" => {
            let mut key = [0; 32];
            key[0] = 6;
            same(b, CREATE_STREAM_CODE, CreateStreamRequest { name: name("s"), options: options(&[("encryption_key", RAW, &key)]) })
        }
        "wait" => {
            let max_bytes = MIN_DEFERRED_POLL_MAX_BYTES as u32;
            let target = |partition_id, offset, incarnation| FetchMessagesTarget {
                partition_id,
                strategy: WirePollingStrategy::offset(offset),
                max_bytes,
                incarnation,
                owner_generation: 0,
            };
            let fetch = FetchMessagesRequest {
                consumer,
                stream_id,
                topic_id,
                wait_us: 5_000_000,
                request_timeout_us: 7_000_000,
                min_count: 1,
                count: 1,
                max_bytes,
                auto_commit: false,
                targets: vec![target(0, 7, 41), target(2, 9, 42)],
            };
            same(b, FETCH_MESSAGES_CODE, fetch)
        }
        _ => panic!("no check for request {request}"),
    }
}
