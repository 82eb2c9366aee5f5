//! The command line, and the commands that talk to a running agent.

mod address;
mod arguments;
mod calls;
mod client;
mod completion;
mod demo;
mod demo_member;
mod dispatch;
mod doctor;
mod input;
mod joining;
mod keys;
mod manual;
mod map;
mod map_load;
mod members;
mod parser;
mod payload;
mod publish;
mod response;
pub(crate) mod saved_map;
mod saved_text;
mod simple;
mod statuses;
mod subscribe;
mod topics;
mod watch;
mod watch_screen;
mod worker;

pub(crate) use dispatch::run;
