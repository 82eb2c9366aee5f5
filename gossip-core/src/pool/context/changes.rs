//! Notifies the application of membership changes, in the order in which they happened.

use tracing::debug;

use crate::base::limit::warn_limited;
use crate::pool::api::action::{Action, Notice};
use crate::pool::context::{ACTIONS_KEPT, Context, own_death};
use crate::swim::effect::Effect;
use crate::swim::node::{Member, Node};

impl Context {
    pub(crate) fn has_effects(&self) -> bool {
        self.swim.has_effects() || !self.effects.is_empty()
    }

    /// The next effect of `swim` for the parts of the machine.
    pub(crate) fn poll_effect(&mut self) -> Option<Effect> {
        self.queue_events();
        let effect = self.effects.pop_front();
        if effect.is_none() && self.effects.capacity() > ACTIONS_KEPT {
            self.effects.shrink_to(0);
        }
        effect
    }

    pub(super) fn queue_events(&mut self) {
        while let Some(effect) = self.swim.poll_effect() {
            let notice = match effect {
                Effect::Joined(member) => {
                    debug!(member = %member.name(), addr = %member.addr(), "member joined");
                    self.effects.push_back(Effect::Joined(member.clone()));
                    Notice::Joined(member)
                }
                Effect::Left(member) => {
                    debug!(member = %member.name(), addr = %member.addr(), state = %member.state, "member gone");
                    self.effects.push_back(Effect::Left(member.clone()));
                    Notice::Left(member)
                }
                Effect::Updated(member) => {
                    debug!(member = %member.name(), meta = member.meta().len(), "member updated");
                    Notice::Updated(member)
                }
                Effect::Restarted(member) => {
                    debug!(member = %member.name(), addr = %member.addr(), "member restarted");
                    self.effects.push_back(Effect::Restarted(member.clone()));
                    Notice::Restarted(member)
                }
                Effect::Suspected(member) => {
                    self.effects.push_back(Effect::Suspected(member.clone()));
                    Notice::Suspected(member)
                }
                Effect::DeclaredDead => {
                    own_death::warn(&mut self.limiter, self.now);
                    self.effects.push_back(Effect::DeclaredDead);
                    Notice::DeclaredDead
                }
                Effect::Conflict { existing, other } => {
                    self.warn_of_conflict(&existing, &other);
                    Notice::Conflict { existing, other }
                }
                Effect::Pinged { member, rtt, payload } => Notice::Pinged { member, rtt, payload },
                effect => {
                    self.effects.push_back(effect);
                    continue;
                }
            };
            self.actions.push_back(Action::Tell(notice));
        }
    }

    /// Two nodes have the same name. The pool keeps the first and refuses the other.
    fn warn_of_conflict(&mut self, existing: &Member, other: &Node) {
        let name = &other.name;
        let known = existing.addr();
        let claimed = other.addr;
        debug!(%name, %known, %claimed, "name conflict");
        let now = self.now;
        let limiter = &mut self.limiter;
        if name == self.swim.name() {
            warn_limited!(
                limiter, now, "another node claims this node's name",
                hint: "give each node its own name; if two clusters met by accident, give them different labels",
                %name, %known, %claimed
            );
        } else {
            warn_limited!(
                limiter, now, "two nodes claim one name",
                hint: "give each node a name of its own; if one moved, stop the process at the old address; if two clusters met by accident, give them different labels",
                %name, %known, %claimed
            );
        }
    }
}
