//! Any bytes as a request between a publisher and a subscriber.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    gossip_core::internal::pool::fuzz::publications(bytes);
});
