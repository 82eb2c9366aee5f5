//! The writer and the reader together.

use std::time::Duration;

use bytes::{BufMut, Bytes};

use super::record::BODY_MAX;
use super::*;
use crate::base::time::Time;
use crate::wire::budget::Budget;
use crate::wire::error::Refused;
use crate::wire::headers::{Headers, MAX_HEADERS_LEN};
use crate::wire::keyring::Key;

const RANDOMS: [Random; 2] = [[0xaa; 16], [0xbb; 16]];

fn cipher_with(label: &[u8], randoms: [Random; 2], direction: Direction) -> Option<FrameCipher> {
    let key = Key::new(&(0..16).collect::<Vec<u8>>()).unwrap();
    FrameCipher::derive(&key, label, randoms, direction)
}

fn cipher(direction: Direction) -> Option<FrameCipher> {
    cipher_with(b"dc1", RANDOMS, direction)
}

fn reader(cipher: Option<FrameCipher>) -> LinkReader {
    LinkReader::new(cipher, Direction::Calls, &Budget::default())
}

fn call(number: u64, topic: Option<&'static str>, data: impl Into<Bytes>) -> LinkRecord {
    call_with(Headers::default(), number, topic, data)
}

fn call_with(headers: Headers, number: u64, topic: Option<&str>, data: impl Into<Bytes>) -> LinkRecord {
    let deadline = Time::ZERO + Duration::from_secs(1);
    LinkRecord {
        number,
        head: Head::Call { topic: topic.map(Into::into), deadline, headers },
        data: data.into(),
    }
}

fn batch(records: Vec<LinkRecord>) -> Batch {
    Batch { records, ..Batch::default() }
}

fn next_frame(writer: &mut LinkWriter) -> Option<Vec<u8>> {
    let mut out = WriteBuffer::default();
    writer.has_frame().then(|| writer.write_frame(Time::ZERO, &mut out))?;
    Some(out.into_vec())
}

fn frames(writer: &mut LinkWriter, batch: Batch) -> Vec<Vec<u8>> {
    writer.push(batch);
    std::iter::from_fn(|| next_frame(writer)).collect()
}

/// The numbers of the records that are read until the first error, and whether there was one.
fn numbers(mut reader: LinkReader, chunks: &[&[u8]]) -> (Vec<u64>, bool) {
    let mut numbers = Vec::new();
    for chunk in chunks {
        let Ok(batch) = reader.push(Time::ZERO, chunk) else { return (numbers, true) };
        numbers.extend(batch.unwrap_or_default().records.iter().map(|record| record.number));
    }
    (numbers, false)
}

#[test]
fn frames_match_the_vectors_of_the_specification() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../design/LINKS.md")).unwrap();
    let mut written = Vec::new();
    for encrypts in [false, true] {
        let writer = |direction| LinkWriter::new(cipher(direction).filter(|_| encrypts), true);
        let mut caller = writer(Direction::Calls);
        written.extend(frames(&mut caller, batch(vec![call(7, Some("get"), "hi")])));
        written.extend(frames(&mut caller, Batch { asks: true, confirmed: 1, ..Batch::default() }));
        let reply = LinkRecord { number: 7, head: Head::Result(Status::Done), data: "ok".into() };
        written.extend(frames(&mut writer(Direction::Results), batch(vec![reply])));
        let request = call_with(Headers::new([("id", "42")]).unwrap(), 8, Some("get"), "hi");
        written.extend(frames(&mut caller, Batch { confirmed: 1, ..batch(vec![request]) }));
    }

    assert_eq!(written.len(), 8);
    for frame in written {
        let hex: String =
            frame.iter().flat_map(|byte| format!("{byte:02x}").into_bytes()).map(char::from).collect();
        assert!(page.contains(&format!("`{hex}`")), "{hex}");
    }
}

#[test]
fn records_of_any_length_arrive_whole_in_chunks_of_any_length() {
    for seed in 0..24 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let cipher = || cipher(Direction::Calls).filter(|_| seed % 2 == 0);
        let mut writer = LinkWriter::new(cipher(), true);
        if seed % 3 == 0 {
            writer.set_distant();
        }
        let lengths = [0, 1, 1024, 1025, BODY_MAX - rng.usize(..300), rng.usize(..200_000), rng.usize(..50)];
        let records: Vec<_> = (1..=7)
            .map(|number| {
                let letters = rng.u8(1..);
                let data: Vec<u8> = (0..lengths[rng.usize(..7)]).map(|_| rng.u8(..letters)).collect();
                call(number, rng.bool().then_some("topic"), data)
            })
            .collect();

        let sent = frames(&mut writer, batch(records.clone())).concat();

        let mut reader = reader(cipher());
        let read = |chunk| reader.push(Time::ZERO, chunk).unwrap().unwrap_or_default().records;
        let received: Vec<_> = sent.chunks(rng.usize(1..100_000)).flat_map(read).collect();
        assert!(received == records, "seed {seed}");
    }
}

#[test]
#[ignore = "slow"]
fn the_longest_headers_arrive_wherever_the_record_before_them_ends() {
    let headers = Headers::new([("h", "v".repeat(MAX_HEADERS_LEN - 1))]).unwrap();
    let topic = "t".repeat(TOPIC_MAX);
    let edge = BODY_MAX - MAX_HEADERS_LEN - TOPIC_MAX;
    for before in (edge - 80..edge).chain([0, BODY_MAX - 400, BODY_MAX]) {
        let records =
            vec![call(1, None, vec![1; before]), call_with(headers.clone(), 2, Some(&topic), vec![2; 99])];

        let sent = frames(&mut LinkWriter::new(cipher(Direction::Calls), false), batch(records.clone()));

        let received = reader(cipher(Direction::Calls)).push(Time::ZERO, &sent.concat());
        assert!(received.unwrap().unwrap().records == records, "after {before} bytes");
    }
}

#[test]
fn invalid_headers_make_their_frame_invalid() {
    let request = call_with(Headers::new([("id", "42")]).unwrap(), 1, Some("get"), "hi");
    let frame = frames(&mut LinkWriter::new(None, false), batch(vec![request])).concat();
    let start = frame.windows(2).position(|pair| pair == b"id").unwrap();
    assert_eq!(numbers(reader(None), &[&frame]), (vec![1], false));

    for headers in [b"iD\x0042\0", b"i \x0042\0", b"id\0\xff2\0", b"id\x00421", b"id\x004\0\0"] {
        let mut changed = frame.clone();
        changed[start..start + headers.len()].copy_from_slice(headers);
        assert_eq!(reader(None).push(Time::ZERO, &changed), Err(Refused::RecordForm));
    }
}

#[test]
fn only_a_distant_peer_gets_compressed_pieces() {
    let len = |allows, is_distant| {
        let mut writer = LinkWriter::new(None, allows);
        if is_distant {
            writer.set_distant();
        }
        frames(&mut writer, batch(vec![call(1, None, vec![b'a'; 200_000])])).concat().len()
    };

    assert!(len(true, true) < 5000 && len(true, false) > 200_000 && len(false, true) > 200_000);
}

#[test]
fn replayed_reordered_cut_and_changed_frames_deliver_nothing() {
    let mut writer = LinkWriter::new(cipher(Direction::Calls), false);
    let [one, two] = [1, 2].map(|number| frames(&mut writer, batch(vec![call(number, None, "x")])).concat());
    let read = |chunks: &[&[u8]]| numbers(reader(cipher(Direction::Calls)), chunks);
    assert_eq!(read(&[&one, &two]), (vec![1, 2], false));

    assert_eq!(read(&[&one, &one]), (vec![1], true));
    assert_eq!(read(&[&two, &one]), (vec![], true));
    for place in 0..one.len() {
        assert!(read(&[&one[..place]]).0.is_empty(), "cut at {place}");
        // A cut inside the length field leaves the same bytes as the next frame has.
        if place > 4 {
            assert!(read(&[&one[..place], &two]).0.is_empty(), "spliced at {place}");
        }
        let mut changed = one.clone();
        changed[place] ^= 1;
        assert!(read(&[&changed, &two]).0.is_empty(), "changed at {place}");
    }
}

#[test]
fn a_frame_opens_only_in_its_direction_on_its_connection_with_its_label() {
    let mut writer = LinkWriter::new(cipher(Direction::Calls), false);
    let frame = frames(&mut writer, batch(vec![call(1, None, "x")])).concat();
    let others = [
        cipher(Direction::Results),
        cipher_with(b"dc2", RANDOMS, Direction::Calls),
        cipher_with(b"dc1", [RANDOMS[0], [0; 16]], Direction::Calls),
        cipher_with(b"dc1", [[0; 16], RANDOMS[1]], Direction::Calls),
    ];

    for other in others {
        assert_eq!(numbers(reader(other), &[&frame]), (vec![], true));
    }
}

#[test]
fn a_key_protects_no_more_than_its_limit() {
    let mut cipher = cipher(Direction::Calls).unwrap();
    cipher.leave_records(8);
    let mut writer = LinkWriter::new(Some(cipher), false);

    let written = frames(&mut writer, batch(vec![call(1, None, vec![0; 1 << 20])]));

    assert!(written.len() == 2 && writer.is_exhausted());
}

#[test]
fn the_rest_of_a_cancelled_call_is_not_written() {
    let mut writer = LinkWriter::new(None, false);
    writer.push(batch(vec![call(1, None, vec![0; 1 << 20]), call(2, None, "x"), call(3, None, "y")]));
    let first = next_frame(&mut writer).unwrap();

    writer.cancel(1);
    writer.cancel(3);

    let rest = frames(&mut writer, Batch::default()).concat();
    assert!(rest.len() < 100);
    assert_eq!(numbers(reader(None), &[&first, &rest]), (vec![2], false));
}

#[test]
fn the_reader_learns_that_a_call_was_cancelled_without_another_call() {
    let mut writer = LinkWriter::new(None, false);
    let mut reader = reader(None);
    writer.push(batch(vec![call(1, None, vec![0; 1 << 20])]));
    reader.push(Time::ZERO, &next_frame(&mut writer).unwrap()).unwrap();
    assert!(reader.is_within_record());

    writer.cancel(1);

    reader.push(Time::ZERO, &next_frame(&mut writer).unwrap()).unwrap();
    assert!(!reader.is_within_record());
}

#[test]
fn limits_are_checked_before_the_bytes_arrive() {
    let first_frame = |record| frames(&mut LinkWriter::new(None, false), batch(vec![record])).swap_remove(0);
    let request = first_frame(call(1, Some("t"), vec![0; REQUEST_MAX + 1]));
    let result = first_frame(LinkRecord { number: 1, head: Head::Result(Status::Done), data: Bytes::new() });

    let error = |bytes: &[u8]| reader(None).push(Time::ZERO, bytes).unwrap_err();

    assert_eq!(error(&request), Refused::RecordTooLong(REQUEST_MAX));
    assert_eq!(error(&result), Refused::UnknownType(3));
    assert!(matches!(error(&[0, 2, 0, 0]), Refused::RecordTooLong(_)));
}

#[test]
fn long_records_take_their_memory_from_the_budget() {
    let budget = Budget::new(512 * 1024);
    let mut writer = LinkWriter::new(None, false);
    let mut reader = LinkReader::new(None, Direction::Calls, &budget);
    let mut send = |len| {
        reader.push(Time::ZERO, &frames(&mut writer, batch(vec![call(1, None, vec![0; len])])).concat())
    };

    assert!(send(400_000).is_ok() && budget.left() == 512 * 1024);
    assert_eq!(send(1 << 20), Err(Refused::TooMuchHeld));
}

#[test]
fn changed_frames_and_handshakes_cause_no_panic() {
    let mut writer = LinkWriter::new(None, true);
    writer.set_distant();
    let valid =
        frames(&mut writer, batch(vec![call(1, Some("t"), vec![7; 2000]), call(2, None, "x")])).concat();
    let mut rng = fastrand::Rng::with_seed(1);
    for _ in 0..2000 {
        let mut bytes = valid.clone();
        let place = rng.usize(..bytes.len());
        bytes[place] = rng.u8(..);
        crate::wire::fuzz::link(&bytes, rng.usize(1..50));
    }
    let hello =
        Hello { random: RANDOMS[0], instance: 7, dialled: ([10, 0, 0, 1], 7946).into(), from: "ada".into() };
    let welcome = Welcome { echo: RANDOMS[0], random: RANDOMS[1], link: 1, highest: 2, name: "bob".into() };
    assert_eq!(Hello::decode(&hello.encode()), Some(hello));
    assert_eq!(Welcome::decode(&welcome.encode()), Some(welcome));
}

#[test]
fn a_hello_has_no_longer_name_than_a_member() {
    for (len, is_valid) in [(1024, true), (1025, false)] {
        assert_eq!(Hello::decode(&vec![b'n'; 42 + len]).is_some(), is_valid);
        assert_eq!(Welcome::decode(&vec![b'n'; 48 + len]).is_some(), is_valid);
    }
}

#[test]
fn one_read_decompresses_a_limited_amount() {
    let (mut writer, mut reader) = (LinkWriter::new(None, true), reader(None));
    writer.set_distant();
    let wire =
        frames(&mut writer, batch((1..=20).map(|number| call(number, None, vec![0; 60_000])).collect()));

    let mut counts = vec![reader.push(Time::ZERO, &wire.concat()).unwrap().unwrap().records.len()];
    while reader.has_unread_frames() {
        counts.push(reader.push(Time::ZERO, &[]).unwrap().unwrap().records.len());
    }

    assert!(counts.iter().all(|count| *count <= 6) && counts.iter().sum::<usize>() == 20, "{counts:?}");
}

#[test]
fn cancellations_follow_the_record_in_transit_and_pass_the_others() {
    let (mut writer, mut reader) = (LinkWriter::new(None, false), reader(None));
    writer.push(batch([3, 4].map(|number| call(number, None, vec![0; BODY_MAX])).into()));
    reader.push(Time::ZERO, &next_frame(&mut writer).unwrap()).unwrap();

    writer.push(Batch { cancelled: vec![2, 1], ..Batch::default() });

    let read = reader.push(Time::ZERO, &next_frame(&mut writer).unwrap()).unwrap().unwrap();
    assert_eq!((read.records.len(), read.cancelled), (1, vec![2, 1]));
}

#[test]
fn records_arrive_whole_when_the_host_receives_into_the_reader() {
    for seed in 0..8 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let cipher = || cipher(Direction::Calls).filter(|_| seed % 2 == 0);
        let record = |number| call(number, None, vec![number as u8; rng.usize(..1 << (4 * number))]);
        let records: Vec<_> = [1, 5, 2, 4, 3].map(record).into();
        let sent = frames(&mut LinkWriter::new(cipher(), false), batch(records.clone())).concat();

        let (received, _) = receive(&mut reader(cipher()), &sent, || rng.usize(1..400_000)).unwrap();

        assert!(received == records, "seed {seed}");
    }
}

/// The start of the buffer that a read has gone to, and its number of bytes.
type Read = (*const u8, usize);

/// Receives as a driver does, with reads of at most `read_len` bytes.
fn receive(
    reader: &mut LinkReader,
    mut sent: &[u8],
    mut read_len: impl FnMut() -> usize,
) -> Result<(Vec<LinkRecord>, Vec<Read>), Refused> {
    let (mut records, mut reads) = (Vec::new(), Vec::new());
    while !sent.is_empty() {
        let mut spare = reader.spare();
        assert!((1..2 * BODY_MAX).contains(&spare.remaining_mut()));
        let len = spare.remaining_mut().min(sent.len()).min(read_len());
        reads.push((spare.get_ref().as_ptr(), len));
        spare.put_slice(sent.split_off(..len).unwrap());
        records.extend(reader.push(Time::ZERO, &[])?.unwrap_or_default().records);
    }
    Ok((records, reads))
}

fn long_call(number: u64, len: usize) -> LinkRecord {
    let mut data = vec![0; len];
    fastrand::Rng::with_seed(number).fill(&mut data);
    call(number, Some("topic"), data)
}

#[test]
fn a_long_record_is_received_and_decrypted_in_its_own_memory() {
    for (encrypts, frames_at_once) in [(false, 1), (false, 100), (true, 1), (true, 100)] {
        let cipher = || cipher(Direction::Calls).filter(|_| encrypts);
        let records = vec![long_call(1, REQUEST_MAX)];
        let sent = frames(&mut LinkWriter::new(cipher(), false), batch(records.clone()));

        let (mut reader, mut received, mut reads) = (reader(cipher()), Vec::new(), Vec::new());
        for frames in sent.chunks(frames_at_once) {
            let (more_records, more_reads) = receive(&mut reader, &frames.concat(), || usize::MAX).unwrap();
            received.extend(more_records);
            reads.extend(more_reads);
        }

        assert!(received == records);
        let elsewhere = reads.iter().filter(|(place, _)| *place != received[0].data.as_ptr());
        assert!(
            elsewhere.map(|(_, len)| len).sum::<usize>() < BODY_MAX + 1000,
            "only the first frame is copied"
        );
    }
}

#[test]
#[ignore = "slow"]
fn records_that_end_anywhere_near_a_frame_are_received_in_any_steps() {
    for seed in 0..100 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let cipher = || cipher(Direction::Calls).filter(|_| seed % 2 == 0);
        let records = vec![long_call(1, 3 * BODY_MAX - seed as usize), long_call(2, 100)];
        let sent = frames(&mut LinkWriter::new(cipher(), false), batch(records.clone())).concat();

        let read_len = || if rng.bool() { rng.usize(1..20) } else { BODY_MAX - rng.usize(..40) };
        let (received, _) = receive(&mut reader(cipher()), &sent, read_len).unwrap();

        assert!(received == records, "seed {seed}");
    }
}

#[test]
fn a_frame_that_is_received_in_place_may_begin_another_record_but_must_be_authentic() {
    for encrypts in [false, true] {
        let cipher = || cipher(Direction::Calls).filter(|_| encrypts);
        let mut writer = LinkWriter::new(cipher(), false);
        writer.push(batch(vec![long_call(1, 5 * BODY_MAX), long_call(2, 3 * BODY_MAX)]));
        let mut sent = [next_frame(&mut writer).unwrap(), next_frame(&mut writer).unwrap()].concat();
        writer.cancel(1);
        sent.extend(frames(&mut writer, Batch::default()).concat());
        let read =
            |sent: &[u8]| receive(&mut reader(cipher()), sent, || usize::MAX).map(|(records, _)| records);

        assert!(read(&sent).unwrap() == [long_call(2, 3 * BODY_MAX)]);
        sent[BODY_MAX + 1000] ^= 1;
        assert_eq!(read(&sent).is_err(), encrypts);
    }
}

#[test]
fn a_long_record_without_a_key_is_written_from_its_own_memory() {
    let data = Bytes::from(vec![7; 200_000]);
    let (mut writer, mut out) = (LinkWriter::new(None, true), WriteBuffer::default());
    writer.push(batch(vec![call(1, None, data.clone())]));

    while writer.has_frame() {
        writer.write_frame(Time::ZERO, &mut out);
    }

    let copied = out.slices().filter(|slice| !data.as_ptr_range().contains(&slice.as_ptr()));
    assert!(copied.map(<[u8]>::len).sum::<usize>() < 5000 && out.len() > data.len());
}
