//! The sockets with which the workers of one host cooperate: they share the seed port, and pass on a generated key.

mod key_folder;
pub(crate) mod key_socket;
pub(super) mod own_listeners;
mod peer_user;
mod seed_handover;
pub(super) mod seed_port;
pub(crate) mod seed_role;
pub(crate) mod users;
