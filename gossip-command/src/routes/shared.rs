//! What the routes of one node have in common.

use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::timeout;

use super::key_files::KeyFiles;
use crate::base::tasks::Running;
use crate::state::view::View;

/// All characters but those that RFC 3986 calls unreserved.
pub(crate) const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The way to an agent's dashboard.
#[derive(Clone)]
pub(crate) struct Link {
    /// It lacks the token, so it fits events and logs.
    pub(crate) url: String,
    pub(crate) read_token: Option<String>,
    pub(crate) is_generated: bool,
}

impl Link {
    /// The URL for the agent's own user.
    pub(crate) fn with_token(&self) -> String {
        match &self.read_token {
            Some(token) => format!("{}?token={}", self.url, utf8_percent_encode(token, IN_QUERY)),
            None => self.url.clone(),
        }
    }
}

/// What the routes know of the program that runs them.
pub(crate) struct Program {
    pub(crate) link: Option<Link>,
    /// The pages name the control socket in the commands that they suggest, because a host may have several agents.
    pub(crate) control: Option<PathBuf>,
    pub(crate) is_demo: bool,
    /// It limits writes, if the other members have less room than this node.
    pub(crate) map_size: Option<usize>,
    pub(crate) own_metrics: Box<dyn Fn() -> String>,
    pub(crate) stop: fn(),
}

impl Default for Program {
    fn default() -> Self {
        Self {
            link: None,
            control: None,
            is_demo: false,
            map_size: None,
            own_metrics: Box::new(String::new),
            stop: || (),
        }
    }
}

pub(crate) struct Routes {
    pub(super) view: Rc<View>,
    pub(super) key_files: Arc<KeyFiles>,
    pub(super) program: Program,
    pub(super) is_draining: Cell<bool>,
    pub(super) running: Activities,
}

#[derive(Default)]
pub(super) struct Activities {
    /// The commands and the readers of the whole map, for which the leave waits.
    pub(super) before_leave: Running,
    pub(super) calls: Running,
    pub(super) publications: Running,
    pub(super) subscriptions: Running,
    /// The readers of the whole map that have the token.
    pub(super) dumps: Running,
    /// Those without it have their own limit, so that they can't keep a backup from running.
    pub(super) listings: Running,
    /// A request holds it while it counts or skips entries of the map.
    pub(super) walk: tokio::sync::Mutex<()>,
}

impl Routes {
    pub(crate) fn new(view: Rc<View>, key_files: Arc<KeyFiles>, program: Program) -> Rc<Self> {
        Rc::new(Self {
            view,
            key_files,
            program,
            is_draining: Cell::default(),
            running: Activities::default(),
        })
    }

    /// Refuses further commands, and waits for those that run and for the readers of the whole map.
    pub(crate) async fn drain(&self, limit: Duration) {
        self.is_draining.set(true);
        let _ = timeout(limit, self.running.before_leave.all_ended()).await;
    }
}
