//! The promises that the campaign checks. Each cites a rule of `MEMBERSHIP.md`, or a page of the manual.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// It holds under every fault.
    Safety,
    /// It holds once the network is calm.
    Eventually,
    /// A time limit, or the absence of a needless alarm. A few seeds may break it.
    Timeliness,
}

impl Kind {
    pub const ALL: [Self; 3] = [Self::Safety, Self::Eventually, Self::Timeliness];
}

macro_rules! promises {
    ($($name:ident: $kind:ident, $page:literal, $text:literal, $when:literal;)+) => {
        /// A promise that the campaign checks in every seed. Search `checks/` for its name.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Promise {
            $($name,)+
        }

        impl Promise {
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            pub fn kind(self) -> Kind {
                match self {
                    $(Self::$name => Kind::$kind,)+
                }
            }

            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$name => concat!($text, " (", $page, "; checked ", $when, ")"),)+
                }
            }
        }
    };
}

// name: kind, rule or page, promise, when it is checked
promises! {
    AllListANewMember: Timeliness, "rule 6", "after a few round trips, a new node and all members list each other", "after that time";
    OneSeedIsEnough: Timeliness, "rule 6", "one seed that responds is enough", "when join returns";
    AddedSeedsAreReported: Safety, "guides/events.md", "one event lists the result for each added seed", "after one attempt";
    JoinListsEverySeed: Safety, "integrations/own-node.md", "join lists each seed as reached or as failed", "when join returns";
    SilentSeedDelaysLittle: Timeliness, "rule 6", "a silent seed delays a join by two seconds at most", "when join returns";
    JoinBringsMembers: Safety, "rule 6", "the members that the seeds listed have been checked", "when join returns";
    JoinBringsState: Safety, "integrations/own-node.md", "the program has the seeds' state", "when join returns";
    CallsKeepTimeouts: Safety, "languages/c.md", "join, leave and send_reliable end at their timeout", "when a call returns";
    OnlyRespondersAreListed: Safety, "rule 7", "a node that doesn't respond is never listed", "at the event joined";
    LeaveNotifiesAll: Safety, "rule 17", "the others list a node as left, even if many leave together", "when leave returns";
    LeaveSucceeds: Safety, "rule 17", "leave succeeds if a member that stays responds, or if all leave", "when leave returns";
    LeaveIsQuick: Timeliness, "rule 17", "leave takes milliseconds, or about a second if a member doesn't respond", "when leave returns";
    LeaveDeliversBroadcasts: Safety, "rule 17", "leave first delivers what was broadcast", "when leave returns";
    CallsFailAfterLeave: Safety, "integrations/own-node.md", "after leave, broadcasts, updates and writes fail", "when leave returns";
    RestartIsNoticed: Timeliness, "rule 2", "a restarted node is a member at once, and all get an event", "after a few round trips";
    MoveIsNoticed: Timeliness, "rule 8", "a node at a new address is listed after a check of 2 s", "after that time";
    NoFalseConflict: Safety, "rule 8", "a conflict means that two nodes have the same name", "at the event conflict";
    RefusedNameIsNotReady: Safety, "integrations/own-node.md", "a node isn't ready while the members refuse its name", "after the run";
    MembersListAReadyNode: Timeliness, "rule 8", "the members list a node that is ready, also at a new address", "after the run";
    ForgetEndsAttempts: Eventually, "rule 18", "no member tries the address of a forgotten one", "10 s after forget";
    KillIsKnownAtOnce: Timeliness, "rule 12", "all declare a killed process dead within 100 ms on a LAN", "after that time";
    DeclaredDeadIsNotified: Eventually, "rule 14", "a node that was declared dead gets an event when it returns", "2 s after the event joined";
    MetadataSpreads: Timeliness, "rule 16", "all members have new metadata within a second, or two after a loss", "after that time";
    OneFailureIsFound: Timeliness, "rule 9", "in a pool of ten, all know of one failure within 10 s", "after that time";
    FailuresAreNoticed: Timeliness, "rule 10", "any number of failed members are found in 15, 20 or 40 s", "after that time";
    PartsReunite: Timeliness, "rule 15", "the parts are one again about 30 s after the repair", "after that time";
    LostMemberIsFound: Timeliness, "rule 15", "a member that was down for t seconds is back after about t + 1", "after that time";
    MembersAgree: Eventually, "rule 15", "seeds and lost members are tried until the parts are one", "at the end of the run";
    IsolatedWhenAlone: Eventually, "rule 13", "isolated comes when the last other member is gone", "at the events left and isolated";
    HealedFollows: Eventually, "rule 13", "healed comes within 10 s of a member's return", "after that time";

    ReplicasFormOnePool: Timeliness, "rule 20", "replicas behind a load balancer are one ready pool within seconds", "after their start";
    BalancerBringsTheMap: Safety, "rule 20", "a new replica behind a load balancer has the map", "when it becomes ready";
    WorkersFormOnePool: Eventually, "rule 21", "workers become one ready pool, in whichever order they start and end", "once all hosts run";
    DeadWorkersAreForgotten: Eventually, "rule 22", "a dead worker causes no lasting alert", "once all hosts run";
    NoFalseAlert: Eventually, "rule 27", "the gauges of the alerts are those of a fresh deployment, and their counters stand still", "after 90 calm seconds";
    LastingFaultAlerts: Eventually, "rule 27", "the condition of its alert holds while a fault lasts", "from 90 s after the fault";
    CommandsHideNoFault: Safety, "rule 22", "a command changes neither the missing hosts nor the lost members", "during and after the command";
    LostMembersBlockRotations: Safety, "operations/key-rotation.md", "a rotation doesn't succeed beside a host that is cut off", "when it ends";
    WorkersKeepTheirNames: Safety, "rule 8", "workers that start before their network have no name conflict", "once all hosts run";
    KeylessPoolIsClosed: Safety, "operations/security.md", "without a key, a pool admits no other host, and workers no other user", "after such an attempt";
    LockedOutWorkerReturns: Eventually, "reference/details/keys.md", "a worker that has missed a rotation takes the key from its file, and rejoins", "45 s after its pause";
    RetiredKeyStaysRetired: Safety, "reference/details/keys.md", "a worker never returns to a key that it has retired", "after an old key file was restored";
    LastHostReloads: Eventually, "rule 24", "the last running host can replace all its workers", "after its reload";
    MajorityServesInTime: Timeliness, "reference/details/start.md", "beside a healthy majority, a worker is ready within ready_timeout and 2 s", "after a reload beside troubled hosts";
    ReadyHostIsCurrent: Safety, "rule 23", "no ready worker lacks a saved write, unless the promise in ROLL.md excepts it", "when it becomes ready";
    OneActionEndsWaits: Timeliness, "operations/outages.md", "gossip forget on one host ends the wait of all hosts", "at the end of an incident";

    AcknowledgedHasArrived: Safety, "memberlist/messages.md", "an acknowledged message has been accepted", "when the call returns";
    RefusedNeverArrives: Safety, "memberlist/messages.md", "after not taken or no connection, nothing is delivered", "at return and delivery";
    ReliableArrivesOnce: Safety, "memberlist/messages.md", "a reliable message is delivered once, to one process", "at each delivery";
    ReliableSucceeds: Timeliness, "memberlist/messages.md", "a reliable message to a reachable node isn't lost", "when the call returns";
    MessageFieldsAreTrue: Safety, "memberlist/messages.md", "from, sender, origin, reliable and encrypted are right", "at each delivery";
    BroadcastReachesAll: Eventually, "memberlist/messages.md", "every live member gets a broadcast, despite losses and crashes", "every second";
    LossesAreReported: Eventually, "memberlist/messages.md", "a member that misses a broadcast for good gets an event", "every second";
    NoNeedlessLossEvent: Timeliness, "memberlist/messages.md", "a member that has missed nothing for good gets no event", "at that event";
    BroadcastArrivesOnce: Safety, "memberlist/messages.md", "every other member receives a broadcast once", "at each delivery";
    NothingFromBeforeTheJoin: Timeliness, "memberlist/messages.md", "a member gets no broadcasts from before its join", "at each delivery";
    NewestNamedWins: Safety, "memberlist/messages.md", "an older named broadcast never follows a newer one", "at each delivery";
    WaitingBroadcastEnds: Safety, "memberlist/messages.md", "a broadcast waits for room until its timeout, and fails unsent", "at the timeout";
    RoomFollowsRefusal: Eventually, "memberlist/messages.md", "broadcast room says when to try again", "5 s after a refusal";

    ServersAgree: Eventually, "guides/calls.md", "all members know the same servers, and have had an event for them", "at the end of the run";
    CallsReachReadyMembers: Safety, "guides/calls.md", "no call by topic reaches a member that was never ready", "at each request";
    FirstCallReachesOwner: Safety, "guides/routing-keys.md", "on a calm network, a new node's first call with a key reaches its owner", "after the run";
    LeaveKeepsHandlersWrites: Safety, "guides/start-and-stop.md", "a handler can write during a leave, and a successful leave loses none of that", "after the run";

    WriterSeesItsWrite: Safety, "guides/map.md", "a program sees its own writes at once", "after each write";
    WritesSpread: Timeliness, "guides/map.md", "others see a write in milliseconds, or a second after a loss", "after that time";
    WritesAreNotUndone: Safety, "guides/map.md", "a write replaces what its writer had, and the later one wins", "at each event";
    DeletedStaysDeleted: Safety, "guides/map.md", "deleted entries stay deleted", "at each event";
    EntriesExpire: Safety, "guides/map.md", "a time to live doesn't depend on the clocks", "when it has passed";
    JoinBringsTheMap: Safety, "guides/map.md", "a node has what each responding seed had or was loading", "when join succeeds";
    FirstEventHasTheMap: Safety, "guides/map.md", "with seeds, the first event means the same", "at the first event";
    CompleteNeedsEvidence: Safety, "reference/details/map.md", "a node that has reached no seed has no complete map", "when its join has failed";
    FirstEventComes: Timeliness, "guides/map.md", "the first event comes within the time of one attempt", "after that time";
    LeaveHandsOverTheMap: Safety, "guides/start-and-stop.md", "a successful leave has lost no write", "when leave returns";
    ConfirmedLeaveKeepsTheMap: Safety, "reference/details/stop.md", "after a confirmed leave, a member that stays has all of the node's shared entries", "when leave returns";
    ScriptsWriteArrives: Safety, "reference/details/stop.md", "a write from before the join arrives, or the leave isn't confirmed", "after the run";
    OwnEntriesPrecedeTheLeave: Safety, "guides/start-and-stop.md", "own entries reach the members before the leave", "at the event left";
    MapsMergeAfterPartition: Timeliness, "guides/map.md", "the sides have the same map soon after they meet", "about a second after the event joined";
    MapHasRoom: Safety, "guides/map.md", "keys that come and go don't fill the map", "at each write";
    MapsAgree: Eventually, "guides/map.md", "every member holds the same map", "at the end of the run";
    EntriesSurvive: Safety, "guides/map.md", "an entry survives while a member runs; own entries return", "at the end of the run";
    OwnEntriesEndWithTheirProcess: Safety, "guides/map.md", "own entries disappear when their member goes or restarts", "at the end of the run";

    HealthyMembersStay: Safety, "rule 11", "left means that a member has failed or left", "at the event left";
    DeclaredDeadIsTrue: Safety, "rule 14", "declared dead means that a member had done so", "at that event";
    RestartedIsTrue: Safety, "rule 4", "restarted means that the member was restarted", "at that event";
    SimulatorInvariants: Safety, "guides/events.md", "events come in order, and add up to the member list and the map", "by the simulator, always";
}

impl Promise {
    /// Whether a single violation blocks a release.
    pub fn is_vital(self) -> bool {
        matches!(
            self,
            // Data is lost without a report.
            Self::AcknowledgedHasArrived
                | Self::LossesAreReported
                | Self::LeaveDeliversBroadcasts
                | Self::NewestNamedWins
                | Self::WriterSeesItsWrite
                | Self::WritesAreNotUndone
                | Self::DeletedStaysDeleted
                | Self::JoinBringsTheMap
                | Self::FirstEventHasTheMap
                | Self::CompleteNeedsEvidence
                | Self::LeaveHandsOverTheMap
                | Self::ConfirmedLeaveKeepsTheMap
                | Self::ScriptsWriteArrives
                | Self::LeaveKeepsHandlersWrites
                | Self::OwnEntriesPrecedeTheLeave
                | Self::EntriesSurvive
                | Self::ReadyHostIsCurrent
                // A handler runs twice, or after a refusal.
                | Self::ReliableArrivesOnce
                | Self::BroadcastArrivesOnce
                | Self::RefusedNeverArrives
                | Self::WaitingBroadcastEnds
                // Members disagree for good.
                | Self::MembersAgree
                | Self::WorkersFormOnePool
                | Self::LockedOutWorkerReturns
                | Self::MapsAgree
                | Self::ServersAgree
                | Self::OwnEntriesEndWithTheirProcess
                // Others can read and change the data.
                | Self::KeylessPoolIsClosed
                // The run has ended early, so it may hide any of these.
                | Self::SimulatorInvariants
        )
    }
}
