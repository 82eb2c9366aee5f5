//! Keeps the resident memory of an idle agent small.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    gossip_order::apply();
}
