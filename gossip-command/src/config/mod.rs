//! Settings, key and token files, and the location of the control socket.
//!
//! Each source gives pairs of a name and a text, and the core parses and checks them.

pub(crate) mod application;
pub(crate) mod control_socket;
pub(crate) mod encoding;
pub(crate) mod file;
pub(crate) mod files;
mod hints;
pub(crate) mod keys;
pub(crate) mod load;
mod names;
pub(crate) mod options;
pub(crate) mod pools;
pub(crate) mod settings;
mod syntax;
pub(crate) mod tokens;
pub(crate) mod values;
pub(crate) mod variables;
pub(crate) mod volumes;
