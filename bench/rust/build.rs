//! Orders the functions, as docs/rust.md describes.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    gossip_order::apply();
}
