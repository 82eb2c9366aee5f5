//! Any handshake or frames of a link, in pieces of any size.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: (u8, &[u8])| {
    gossip_core::internal::wire::fuzz::link(input.1, usize::from(input.0).max(1));
});
