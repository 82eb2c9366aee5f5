"""A pickle names the module of its class. If the class moved, one release could not read the pickles of another."""

from dataclasses import is_dataclass
from enum import Enum

import gossip
import gossip.testing

MODULES = {
    "_config": "Config PoolConfig",
    "_delegate": "Delegate",
    "_diagnosis": "Check CheckKind CheckResult Diagnosis Explanation Finding PathState UnansweredProbe",
    "_events": """BroadcastRoom BroadcastsLost DeclaredDead EntryChanged Healed Isolated MemberConflict
        MemberJoined MemberLeft MemberRestarted MemberSuspected MemberUpdated Migrated Overflow
        PingCompleted PoolEnded RemoteState SeedsTried ServersChanged""",
    "_map": "MapEntry",
    "_migration": "MigrationKind MigrationProgress MigrationReport Missing Step Trouble",
    "_publications": "Publication PublicationsLost",
    "_results": "RequestResult",
    "_types": """Delivery JoinResult Member MemberState Message Origin Packet PoolStats PortStats QueueStats
        Readiness Reply""",
    "errors": """BusyError ClosedError ConfigError Declined ForkedError GossipError InternalError
        InterruptError JoinError KeyringError MapFullError MessageTooLargeError MigrationError
        NotJoinedError NotReadyError NotStartedError NotTakenError QueueFullError Refusal
        RegistrationError Rejected RequestError UnknownMemberError UnknownPoolError WritesLostError""",
    "testing._errors": "SimulationError UnreachedError ViolationError",
    "testing._leaks": "LeakError",
    "testing._values": "Bounds Bursts Detection Heard Quality Report Tail Traffic",
}


def test_each_value_class_stays_in_its_module() -> None:
    public = [getattr(package, name) for package in (gossip, gossip.testing) for name in package.__all__]
    classes = [each for each in public if isinstance(each, type) and each.__module__.startswith("gossip")]
    values = [each for each in classes if is_dataclass(each) or issubclass(each, tuple | Enum | BaseException)]

    assert {f"{each.__module__}.{each.__qualname__}" for each in [*values, gossip.Delegate]} == {
        f"gossip.{module}.{name}" for module, names in MODULES.items() for name in names.split()
    }
