//! Any bytes as the agent's configuration file, and as a token file.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    gossip_command::fuzzing::parse_configuration(bytes);
});
