//! The JSON and the limits on which the agent and the commands agree.
//!
//! A command of one release works with an agent of another. So a reader ignores the fields that it doesn't know, and has
//! defaults for those that 0.2.0 lacks.

pub(crate) mod diagnosis;
pub(crate) mod limits;
pub(crate) mod map;
pub(crate) mod members;
pub(crate) mod topics;

pub(crate) const JSON: &str = "application/json";
pub(crate) const JSON_LINES: &str = "application/jsonl";

/// The response to a publication without a subject, which `gossip publish` sends to check its access. No release may
/// change it.
pub(crate) const NO_SUBJECT: &str = "subject must be text";

/// How the responses to an unknown route and to an unknown command begin. No release may change them.
pub(crate) const NO_ROUTE: &str = "not found; try /";
pub(crate) const NO_COMMAND: &str = "there is no command ";

/// The remedy for lost members that block a rotation.
pub(crate) const LOST_MEMBERS_HINT: &str = "use --without-lost to skip dead members, or --without-crashed to skip \
                                            only proved crashes; if they will not return, run gossip forget";
