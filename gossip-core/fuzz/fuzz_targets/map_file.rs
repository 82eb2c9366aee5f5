//! Any bytes as the file of a shared map.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    gossip_core::internal::pool::fuzz::map_file(bytes);
});
