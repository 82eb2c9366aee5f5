//! Whether the nodes of two states understand each other's protocol versions (Go: `verifyProtocol`).

use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::swim::node::{State, Versions};
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::wire::message::feature;
use crate::wire::push_pull::RemoteState;

/// One of the two protocols: its name, and how to find its lowest, highest and spoken version.
type Protocol = (&'static str, fn(Versions) -> [u8; 3]);

const PROTOCOLS: [Protocol; 2] =
    [("protocol", |all| all.protocols()[0]), ("delegate protocol", |all| all.protocols()[1])];

type Speaker = (State, Versions);

/// Why the pool and `state` have no common version, or `None` if they have one.
pub(super) fn incompatibility(swim: &Swim, state: &RemoteState) -> Option<String> {
    if let Some(sender) = state.sender()
        && feature::are_too_old(sender.features)
    {
        let name = Line(NodeName::from(&*sender.name));
        return Some(format!("member `{name}` runs a version of this library that is too old"));
    }
    let known = |record: &Record| (record.state, record.node.versions);
    let remote = |state, versions: &[u8]| Some((State::from_wire(state)?, Versions::from_bytes(versions)?));
    let kinds = state.kinds().iter().filter_map(|(state, versions)| remote(*state, versions));
    let own = swim.local().map(known);
    let ((what, of), one, other) = find_clash(own, kinds.chain(swim.roster().iter_prefetched().map(known)))?;
    let name = |speaker: Speaker| {
        if Some(speaker) == own {
            return "this node".to_owned();
        }
        let listed = state.nodes().find(|record| {
            remote(record.state, record.versions.as_deref().unwrap_or_default()) == Some(speaker)
        });
        let member = || Some(swim.roster().iter().find(|record| known(record) == speaker)?.node.name.clone());
        let name = listed.map(|record| NodeName::from(&*record.name)).or_else(member);
        name.map_or_else(|| "a member".to_owned(), |name| format!("member `{}`", Line(name)))
    };
    let ([.., speaks], [min, max, spoken]) = (of(one.1), of(other.1));
    let one = name(one);
    let other = name(other);
    Some(match spoken == speaks {
        // It does not understand what it speaks itself.
        true => format!("{other} understands {what} {min} to {max}, {one} speaks {speaks}"),
        false => format!("{other} speaks {what} {spoken}, {one} {speaks}"),
    })
}

/// Two nodes that don't understand each other, if possible `own` and another one.
///
/// Every live node must understand the version of each node, but dead nodes need not understand anything. Nodes without
/// versions don't count; in Go a single one blocks every push/pull.
fn find_clash(
    own: Option<Speaker>,
    speakers: impl Iterator<Item = Speaker>,
) -> Option<(Protocol, Speaker, Speaker)> {
    let mut all = Vec::new();
    for speaker in speakers {
        if speaker.1.pmax > 0 && all.last() != Some(&speaker) {
            all.push(speaker);
        }
    }
    let alive = || all.iter().copied().filter(|(state, _)| *state == State::Alive);
    PROTOCOLS.into_iter().find_map(|protocol @ (_, of)| {
        let understands = |(state, versions): Speaker, (_, other): Speaker| {
            let ([min, max, _], [.., spoken]) = (of(versions), of(other));
            state != State::Alive || (min..=max).contains(&spoken)
        };
        // A node that clashes with any other clashes with one of the last two.
        let strict = [own, alive().max_by_key(|one| of(one.1)[0]), alive().min_by_key(|one| of(one.1)[1])];
        strict.into_iter().flatten().find_map(|one| {
            let other = all.iter().find(|&&other| !(understands(one, other) && understands(other, one)))?;
            Some((protocol, one, *other))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use State::{Alive, Dead};

    const COMMON: Versions = Versions { pmin: 1, pmax: 5, pcur: 2, dmin: 0, dmax: 0, dcur: 0 };

    #[test]
    fn every_live_node_must_understand_the_version_of_each_node() {
        let newer = (Alive, Versions { pmin: 3, pcur: 3, ..COMMON });
        let newer_program = (Alive, Versions { dmin: 2, dmax: 4, dcur: 3, ..COMMON });
        let cases: &[(bool, &[(State, Versions)])] = &[
            (true, &[]),
            (true, &[newer]),
            (false, &[newer, (Alive, COMMON)]),
            (true, &[newer, (Alive, Versions { pcur: 4, ..COMMON })]),
            // Dead nodes need not understand others, but must be understood.
            (true, &[(Dead, Versions { pmin: 5, ..COMMON }), (Alive, COMMON)]),
            (false, &[(Dead, Versions { pcur: 9, ..COMMON }), (Alive, COMMON)]),
            // A node without versions does not count.
            (true, &[(Alive, COMMON), (Alive, Versions::default())]),
            (false, &[newer_program, (Dead, COMMON)]),
            (true, &[newer_program, (Dead, Versions { dcur: 2, ..COMMON })]),
        ];
        for (expected, nodes) in cases {
            assert_eq!(find_clash(None, nodes.iter().copied()).is_none(), *expected, "{nodes:?}");
        }
    }
}
