//! Orders the functions, as docs/languages/rust.md describes.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    gossip_order::apply();
}
