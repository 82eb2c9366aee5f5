"""The results of `explain` and `doctor`."""

from collections.abc import Mapping
from enum import StrEnum
from functools import cache
from typing import Any, Literal, final

from .. import _core
from .._base.record import record
from .types import HostPort, Member, host_port

__all__ = [
    "Check",
    "CheckKind",
    "CheckResult",
    "Diagnosis",
    "Explanation",
    "Finding",
    "PathState",
    "UnansweredProbe",
]


class PathState(StrEnum):
    """The state of the network path to a member, according to this node's probes."""

    UNKNOWN = "unknown"
    """It has not been probed yet."""
    DIRECT = "direct"
    """Datagrams go both ways."""
    SLOW = "slow"
    """Datagrams go both ways, but the answer comes later than `probe_timeout`."""
    ONE_WAY = "one_way"
    """The member's datagrams arrive, but datagrams to it are lost."""
    RELAYED = "relayed"
    """Other members can reach it, but this node can't."""
    STREAM_ONLY = "stream_only"
    """It can only be reached over TCP."""
    CUT = "cut"
    """It can't be reached at all."""


@final
@record()
class UnansweredProbe:
    """A probe without a direct ack in time, and what was tried next."""

    ago: float
    """Seconds since the ping was sent."""
    patience: float
    """Seconds that the node waited for the ack: `probe_timeout`, or less in a short round."""
    asked: tuple[str, ...]
    """Members that were asked to ping it."""
    nacked: tuple[str, ...]
    """The members in `asked` that reported no response either. The others didn't reply."""
    tcp: Literal["not_tried", "unanswered", "answered", "failed"]
    """The result of the TCP ping."""
    tcp_error: str | None
    """Why that failed, if it did."""
    end: Literal["running", "late", "relayed", "tcp", "silent"]
    """How the probe ended: with a late ack, a relayed ack, an ack over TCP, or none, which starts a suspicion."""
    late: float | None
    """After how many seconds the late ack came."""
    relayed_by: str | None
    """The member that passed on the answer."""

    @classmethod
    def _from_core(cls, fields: Mapping[str, Any], /) -> UnansweredProbe:
        return cls(
            **{
                **fields,
                "asked": tuple(fields["asked"]),
                "nacked": tuple(fields["nacked"]),
            }
        )


@final
@record(hidden="text")
class Explanation:
    """Why this node considers a member alive, suspect or dead. `str()` gives a summary with a conclusion."""

    member: Member
    """The member, with its state and incarnation."""
    is_self: bool
    """Whether it is this node itself."""
    since: float
    """Seconds since the member's state changed."""
    heard: float | None
    """Seconds since the last UDP ping or ack from the member's address."""
    acked: float | None
    """Seconds since the member's last direct ack to a probe of this node."""
    rtt: float | None
    """Seconds from that ping to its ack."""
    silence: UnansweredProbe | None
    """The last probe that the member didn't acknowledge directly within `probe_timeout`."""
    accusers: tuple[str, ...]
    """The members that confirmed the current or last suspicion. For this node: who suspected it, latest first."""
    dead_in: float | None
    """Seconds until a suspect is declared dead, unless it refutes or more members confirm the suspicion."""
    more_accusers: int
    """How many further confirmations would shorten `dead_in`."""
    buried_by: str | None
    """The name of the node that declared the member dead."""
    refutations: int
    """How often it has refuted."""
    refuted: float | None
    """Seconds since its last refutation."""
    path: PathState
    """The state of the network path to the member."""
    health_score: int
    """This node's health score. 0 is healthy; with a higher score it probes less often."""
    is_isolated: bool
    """Whether probes of several members in a row have failed, so that this node may be cut off."""
    observer: str
    """The name of this node."""
    text: str
    """A readable summary that ends with a conclusion."""
    calls_fail: bool = False
    """Whether this node's calls to the member keep failing. For this node: any of its calls, or one of its topics."""
    tcp_fails: bool = False
    """Whether this node's connections to the member keep failing, although the member responds over UDP."""

    def __str__(self) -> str:
        return self.text

    @classmethod
    def _from_core(cls, fields: Mapping[str, Any], /) -> Explanation:
        silence = fields["silence"]
        return cls(
            **{
                **fields,
                "member": Member._from_core(fields["member"]),
                "silence": None if silence is None else UnansweredProbe._from_core(silence),
                "accusers": tuple(fields["accusers"]),
                "path": PathState(fields["path"]),
            }
        )


class CheckKind(StrEnum):
    """The tests of `doctor`."""

    LOOKUP = "lookup"
    """The peer's name resolves."""
    SEND = "send"
    """The operating system accepts datagrams for the peer."""
    TCP_OUT = "tcp_out"
    """TCP connections to the peer work."""
    TALK = "talk"
    """A ping on such a connection is understood and answered: pool, label, keys, name."""
    TCP_IN = "tcp_in"
    """TCP connections from the peer have arrived."""
    UDP = "udp"
    """Small datagrams arrive in both directions."""
    UDP_FULL = "udp_full"
    """Datagrams of `udp_buffer_size` bytes reach the peer."""
    UDP_IN = "udp_in"
    """Datagrams from the peer have arrived."""
    HELPERS = "helpers"
    """Other members can ping the peer when this node asks them over UDP."""
    VERSION = "version"
    """The protocol versions are compatible."""
    LISTED = "listed"
    """The peer lists this node as a member."""
    WATCH = "watch"
    """Why this node has no watch. The check is left out if it has one."""
    TOPICS = "topics"
    """The topics that the peer serves, in the last minute. The check is left out if it serves none."""
    CALLS = "calls"
    """This node's requests and reliable messages to the peer in the last minute, if there were any."""
    ITS_CALLS = "its_calls"
    """The members to which the peer's own calls keep failing, if there are any."""
    MTU_OUT = "mtu_out"
    """Full TCP segments to the peer. The check is left out unless `talk` has passed."""
    MTU_IN = "mtu_in"
    """Full TCP segments from the peer, which Go nodes can't be asked for."""
    ADDRESS = "address"
    """The address that the peer advertises. If that is the target, the check is left out unless it fails."""
    OWN_PORT = "own_port"
    """The peer's own port at the target's IP address. The check is left out unless `address` has failed."""


class CheckResult(StrEnum):
    """Whether a check worked."""

    OK = "ok"
    """It worked."""
    FAILED = "failed"
    """It failed."""
    UNKNOWN = "unknown"
    """The result can't be determined."""


@final
@record()
class Check:
    """One test of `doctor`."""

    kind: CheckKind
    """Which test it was."""
    result: CheckResult
    """Whether it worked."""
    took: float | None
    """The duration in seconds, or `None`, for example if there was no response."""
    errno: int | None
    """The system's error number, if it gave one."""
    detail: str
    """A description of the result."""


class Finding(StrEnum):
    """A conclusion of `doctor`. `meaning` explains it, and says what to check.

    >>> import gossip
    >>> print(gossip.Finding.UDP_BLOCKED, "-", gossip.Finding.UDP_BLOCKED.meaning[:40])
    udp_blocked - udp between here and there is blocked, i
    """

    HEALTHY = "healthy"
    """Everything that can be tested works."""
    CANNOT_SEND = "cannot_send"
    """The system of this node refuses to send datagrams there."""
    UNREACHABLE = "unreachable"
    """The peer responds neither to this node nor to other members."""
    CUT_OFF = "cut_off"
    """No other member responds to this node either."""
    NOT_LISTENING = "not_listening"
    """The host answers, but nothing listens on that port."""
    TCP_OUT_BLOCKED = "tcp_out_blocked"
    """The peer is reachable, but no TCP connection to it can be made."""
    TCP_SILENT = "tcp_silent"
    """The peer accepts TCP connections, but never responds on them."""
    UDP_OUT_BLOCKED = "udp_out_blocked"
    """Datagrams from the peer arrive, but datagrams to it are lost."""
    UDP_BLOCKED = "udp_blocked"
    """Datagrams are lost, in an unknown direction or in both."""
    UDP_BLOCKED_HERE = "udp_blocked_here"
    """No member responds over UDP, so UDP is blocked at this node."""
    UDP_LOSSY = "udp_lossy"
    """Some pings are lost."""
    LARGE_DATAGRAMS_LOST = "large_datagrams_lost"
    """Small datagrams arrive, but `udp_buffer_size` exceeds the MTU of the path."""
    LABEL_MISMATCH = "label_mismatch"
    """The peer doesn't use this pool's label."""
    OTHER_POOL = "other_pool"
    """The peer closes the connection without a response: its label, pool id or framing differs."""
    KEY_MISMATCH = "key_mismatch"
    """The peer and this node have different keys."""
    KEYS_MISSING_HERE = "keys_missing_here"
    """The peer encrypts, but this node has no keys or doesn't use them."""
    KEYS_MISSING_THERE = "keys_missing_there"
    """This node encrypts, but the peer has no keys or doesn't use them."""
    NOT_MEMBERLIST = "not_memberlist"
    """Another program responds at that address."""
    OTHER_NAME = "other_name"
    """A node with another name responds at that address."""
    VERSION_MISMATCH = "version_mismatch"
    """The peer and this node have no protocol version in common."""
    DATAGRAMS_REFUSED = "datagrams_refused"
    """Datagrams from the peer arrive, but can't be read."""
    NOT_ALLOWED = "not_allowed"
    """The peer's address is outside `cidrs_allowed`."""
    NOT_LISTED = "not_listed"
    """The peer responds, but doesn't list this node as a member."""
    ADDRESS_LOST = "address_lost"
    """This host no longer has its advertised address."""
    NO_WATCH = "no_watch"
    """This node has no watch, so only probes find crashes."""
    TOPIC_TROUBLE = "topic_trouble"
    """A topic of the peer is stuck, failing, late or overloaded."""
    CALLS_FAIL = "calls_fail"
    """Requests or reliable messages from this node to the peer keep failing."""
    ITS_CALLS_FAIL = "its_calls_fail"
    """The peer's own calls to some members keep failing."""
    LARGE_SEGMENTS_LOST = "large_segments_lost"
    """Short TCP messages pass, but full segments don't. The likely cause is the path's MTU."""
    ADVERTISED_UNREACHABLE = "advertised_unreachable"
    """The peer responds at the target, but not at the address that it advertises."""
    PORT_UNREACHABLE = "port_unreachable"
    """The peer responds at the target, but not on its own port."""

    @property
    def meaning(self) -> str:
        """A sentence that explains the finding, and says what to check."""
        return _meanings()[self.value]


@final
@record(hidden="text")
class Diagnosis:
    """The result of `doctor`. `str()` gives a line for each check, followed by the conclusions."""

    name: str | None
    """The expected name of the peer, or `None` if only an address was given."""
    address: HostPort
    """The peer's address."""
    member: Member | None
    """The peer as a member, if it is one."""
    took: float
    """How many seconds it took."""
    checks: tuple[Check, ...]
    """Each check that was made."""
    findings: tuple[Finding, ...]
    """The conclusions, most important first. Never empty."""
    text: str
    """A readable summary."""

    @property
    def is_healthy(self) -> bool:
        """Whether nothing is wrong."""
        return self.findings == (Finding.HEALTHY,)

    def check(self, kind: CheckKind, /) -> Check | None:
        """The check of that kind, if it was made."""
        return next((check for check in self.checks if check.kind is kind), None)

    def __str__(self) -> str:
        return self.text

    @classmethod
    def _from_core(cls, fields: Mapping[str, Any], /) -> Diagnosis:
        member = fields["member"]
        return cls(
            **{
                **fields,
                "address": host_port(fields["address"]),
                "member": None if member is None else Member._from_core(member),
                "checks": tuple(_check(*row) for row in fields["checks"]),
                "findings": tuple(map(Finding, fields["findings"])),
            }
        )


def _check(kind: str, result: str, took: float | None, errno: int | None, detail: str) -> Check:
    return Check(kind=CheckKind(kind), result=CheckResult(result), took=took, errno=errno, detail=detail)


@cache
def _meanings() -> dict[str, str]:
    return dict(_core.words()[3])
