//! Checks the gateway's requests with Apache's protocol crate, and encodes responses with it.

mod requests;
mod responses;

use std::fs;

use bytes::BytesMut;
use iggy_binary_protocol::requests::messages::{RawMessage, SendMessagesEncoder};
use iggy_binary_protocol::{batch::BatchProducer, *};

const CLIENT: u128 = 3;
const SESSION: u64 = 11;
const NUMBER: u64 = 12;
const CONTEXT: PartitionContext = PartitionContext { incarnation: 42, owner_generation: 0, metadata_op: 50 };

const RAW: u8 = 1;
const TEXT: u8 = 2;
const U32: u8 = 11;
const U64: u8 = 12;

fn main() {
    let text = fs::read_to_string("requests.txt").expect("requests.txt: see README.md");
    for line in text.lines() {
        let (name, digits) = line.split_once(' ').unwrap();
        let frame: Vec<u8> = (0..digits.len()).step_by(2).map(|i| u8::from_str_radix(&digits[i..i + 2], 16).unwrap()).collect();
        println!("{name}");
        requests::check(name, &frame);
    }
    fs::write("accepted.txt", text).unwrap();

    let hex = |frame: &[u8]| frame.iter().map(|b| format!("{b:02x}")).collect::<String>();
    let lines: String = responses::all().iter().map(|(name, frame)| format!("{name} {}\n", hex(frame))).collect();
    fs::write("responses.txt", lines).unwrap();
}

fn name(text: &str) -> WireName {
    WireName::new(text).unwrap()
}

fn id(text: &str) -> WireIdentifier {
    WireIdentifier::named(text).unwrap()
}

fn options(entries: &[(&str, u8, &[u8])]) -> WireOptions {
    let entries: Vec<_> = entries.iter().map(|&(key, kind, value)| (TEXT, key.as_bytes(), kind, value)).collect();
    let mut block = BytesMut::new();
    encode_user_headers(&entries, &mut block);
    WireOptions::from_slice(&block).unwrap()
}

/// The body of a send of two messages.
fn send(producer: Option<BatchProducer>) -> Vec<u8> {
    let headers = options(&[("k", RAW, b"v")]);
    let messages = [
        RawMessage { id: 1, origin_timestamp: 1000, headers: None, payload: b"one" },
        RawMessage { id: 2, origin_timestamp: 1500, headers: Some(headers.as_bytes()), payload: b"two" },
    ];
    let mut body = BytesMut::new();
    SendMessagesEncoder::encode_with_producer(&mut body, &id("s"), &id("t"), &WirePartitioning::PartitionId(2), producer, &messages).unwrap();
    body.to_vec()
}

/// The batch in the body of a send.
fn batch_of(send: &[u8]) -> &[u8] {
    &send[4 + u32::from_le_bytes(send[..4].try_into().unwrap()) as usize..]
}
