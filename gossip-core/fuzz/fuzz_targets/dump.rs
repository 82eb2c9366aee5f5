//! Any bytes as the file of `gossip map --load`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    gossip_command::fuzzing::parse_dump(bytes);
});
