"""The command line."""

import argparse
import sys
from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Any, NoReturn

from gossip import Step, __version__

from ..binding import finish_imports
from ..config.settings import ACCESS, ENVIRONMENT, MESSAGE_TEXT
from ..config.values import LOG_LEVELS, log_level, seconds
from ..output.terminal import complain
from ..status import (
    DONE,
    FAILED,
    HANDLER_FAILED,
    IN_DOUBT,
    INTERRUPTED,
    NOT_TAKEN,
    REFUSED,
    STATUSES,
    UNREACHABLE,
    USAGE,
)
from . import commands as handlers

__all__ = ["build", "parse"]

GROUPS = {
    "run": ("agent", "demo"),
    "inspect": ("members", "watch", "dashboard", "topics", "metrics", "ping", "explain", "doctor"),
    "send": ("send", "broadcast", "request", "call", "publish", "subscribe", "map"),
    "administer": ("join", "leave", "meta", "forget", "keys", "completion", "man"),
}

JOINS_APP = "use no agent, but join the workers of this application, with their variables"

# The exit statuses of each kind of command.
LOCAL = {DONE: "success", FAILED: "the command failed", USAGE: "invalid option", INTERRUPTED: STATUSES[INTERRUPTED]}
CLIENT = LOCAL | {status: STATUSES[status] for status in (USAGE, UNREACHABLE, REFUSED)}
NODE = {
    DONE: "the node left gracefully",
    FAILED: "the node could not start, or has failed",
    USAGE: STATUSES[USAGE],
    INTERRUPTED: "a second Ctrl-C ended it without waiting",
    143: "a second SIGTERM ended it without waiting",
}
REQUEST = CLIENT | {
    DONE: "the handler has replied",
    HANDLER_FAILED: "the handler failed",
    NOT_TAKEN: "not taken, so it is safe to repeat",
    IN_DOUBT: "in doubt; the handler may have run",
}
CALL = REQUEST | {FAILED: "the command failed; with --all, also if only some servers took the request"}


class _Formatter(argparse.RawDescriptionHelpFormatter):
    """Keeps the line breaks of descriptions, and leaves room for long options."""

    def __init__(self, prog: str) -> None:
        super().__init__(prog, max_help_position=32)


class Parser(argparse.ArgumentParser):
    """Prints usage errors in the same form as other errors."""

    example = ""
    """A complete command line, which the error shows if a required argument is missing."""

    def error(self, message: str) -> NoReturn:
        """Prints one line that points to `--help`."""
        if self.example and "arguments are required" in message:
            message += f", as in: {self.example}"
        complain(f"{message}; see {self.prog} --help")
        self.exit(2)


def parse(argv: Sequence[str] | None) -> argparse.Namespace:
    """Parses the arguments. `run` is the function that executes the command."""
    words = list(sys.argv[1:] if argv is None else argv)
    second = Parser(prog="gossip", add_help=False)
    # The usual error for an unknown option would quote the token.
    for word in takewhile(lambda word: word != "--", words):
        if (option := word.partition("=")[0]) in ("--token", "--read-token"):
            second.error(f"there is no {option}, because all users can see a command line; use {option}-file")
    arguments, rest = build().parse_known_args(words)
    # In `send NAME --reliable TEXT`, Python 3.11 stops looking for TEXT at the option.
    follows_name = any(name in arguments for name in ("to", "topic", "subject"))
    if follows_name and "message" in arguments and arguments.message is None:
        _add_message(second)
    # In `join A --pool 1 B`, the list of addresses ends at the option.
    if arguments.run is handlers.join:
        second.add_argument("seeds", nargs="*", action="extend", default=[])
    arguments, unknown = second.parse_known_args(rest, arguments)
    if unknown:
        has_app = any(word.partition("=")[0] == "--app" for word in unknown)
        needs_agent = "agent" in arguments and "app" not in arguments
        hint = "; this command needs an agent, and can't join an application" if has_app and needs_agent else ""
        second.error(f"unrecognized arguments: {' '.join(unknown)}{hint}")
    # In `publish -- SUBJECT --`, Python 3.11 drops the data, as if it were a second separator.
    if words[:1] == ["publish"] and arguments.message is None and words.count("--") > 1 + (arguments.subject == "--"):
        arguments.message = "--"
    if "command" in arguments and arguments.app is not None:
        arguments.run_command, arguments.run = arguments.run, _lazily(".app_member")
    return arguments


def build() -> argparse.ArgumentParser:
    """The whole command line."""
    parser = Parser(
        prog="gossip",
        usage="gossip [-h] [--version] COMMAND ...",
        epilog="options and exit statuses: see gossip COMMAND --help",
        formatter_class=_Formatter,
        allow_abbrev=False,
    )
    parser.set_defaults(parser=parser)
    parser.add_argument("--version", action="version", version=f"gossip {__version__}")
    commands = parser.add_subparsers(
        prog="gossip", metavar="COMMAND", required=True, parser_class=Parser, help=argparse.SUPPRESS
    )
    _add_agent(commands)
    _add_members(commands)
    _add_map(commands)
    _add_messages(commands)
    _add_requests(commands)
    _add_publications(commands)
    _add_doctor(commands)
    _add_keys(commands)
    _add_demo(commands)
    _add_help(commands)
    _add_app(commands)
    parser.description = f"Run a gossip node, or inspect and control a running one.\n{_in_groups(commands)}"
    return parser


def _in_groups(commands: Any) -> str:
    """The list of commands, which argparse cannot group."""
    about = {command.dest: command.help for command in commands._choices_actions}
    lines = []
    for group, names in GROUPS.items():
        lines += ["", f"{group}:", *(f"  {name:<12}{about[name]}" for name in names)]
    return "\n".join(lines)


def _command(
    commands: Any, name: str, run: Any, help: str, more: str = "", statuses: Mapping[int, str] = CLIENT
) -> Any:
    made = commands.add_parser(
        name,
        help=help,
        description=f"{help[0].upper()}{help[1:]}.\n{more}".strip(),
        epilog="exit statuses:\n" + "".join(f"  {status:<5}{statuses[status]}\n" for status in sorted(statuses)),
        formatter_class=_Formatter,
        allow_abbrev=False,
    )
    made.set_defaults(run=run)
    return made


def _lazily(module: str) -> Any:
    """The function `run` of a module that is imported only when needed."""

    def run(arguments: argparse.Namespace) -> int:
        from importlib import import_module

        command = import_module(module, __package__)
        finish_imports("gossip_agent")
        status: int = command.run(arguments)
        return status

    return run


def _add_agent(commands: Any) -> None:
    width = max(map(len, ENVIRONMENT)) + 2
    environment = "".join(f"  {name:<{width}}{about}\n" for name, about in ENVIRONMENT.items())
    agent = _command(
        commands,
        "agent",
        _lazily("..daemon.agent"),
        "run a node",
        "Options override the environment, which overrides the configuration file.\n"
        "On SIGTERM or SIGINT the agent leaves the cluster; a signal after `leaving` stops it immediately.\n"
        "On SIGHUP it reloads keys and metadata, and joins new seeds.",
        NODE,
    )
    agent.epilog = f"environment:\n{environment}\n{agent.epilog}"
    node = agent.add_argument_group("the node")
    node.add_argument("--config", metavar="FILE", help="configuration file (TOML); see examples/agent.toml")
    node.add_argument("--app", metavar="NAME", help="be a worker of this application, with the defaults of connect")
    node.add_argument("--name", metavar="NAME", help="node name, unique in each pool (default: the host name)")
    node.add_argument("--bind", metavar="ADDR:PORT", help="address for TCP and UDP (default: all addresses, 7946)")
    node.add_argument(
        "--advertise", metavar="ADDR:PORT", help="address at which other members reach this node, behind NAT"
    )
    node.add_argument(
        "--set",
        metavar="KEY=VALUE",
        action="append",
        default=[],
        help="any other node setting; see configuration.md in the manual",
    )
    pools = agent.add_argument_group("pools")
    pools.add_argument(
        "--pool",
        metavar="ID[,KEY=VALUE...]",
        action="append",
        default=[],
        help="add a pool (default: 1); KEY is preset (lan, wan, local), seed, key_file or any pool setting",
    )
    pools.add_argument(
        "--seed",
        metavar="ADDR",
        action="append",
        default=[],
        help="node to join in all pools, with retries; can be repeated",
    )
    pools.add_argument("--meta", metavar="TEXT", help="metadata in all pools, at most 512 bytes; overrides --pool")
    pools.add_argument(
        "--key-file",
        metavar="FILE",
        help="keys of all pools in base64, one per line, the primary key first; overrides --pool",
    )
    pools.add_argument("--allow-unencrypted", action="store_true", help="let pools without a key talk to any host")
    shown = agent.add_argument_group("access and output")
    shown.add_argument(
        "--http",
        type=str.lower,
        choices=ACCESS,
        help="who may read the dashboard on the gossip port (default: token; see gossip dashboard)",
    )
    shown.add_argument(
        "--http-port", metavar="PORT", help="also serve HTTP on this port; with --app, it keeps the URL the same"
    )
    shown.add_argument("--token-file", metavar="FILE", help="token that allows reading and commands over HTTP")
    shown.add_argument(
        "--read-token-file", metavar="FILE", help="token that allows only reading over HTTP (default: a random one)"
    )
    shown.add_argument(
        "--ready-timeout",
        metavar="DURATION",
        help="how long an agent that finds no other node waits until it is ready (default: 30s); overrides --pool",
    )
    shown.add_argument("--control", metavar="PATH", help="control socket, or off (default: in the runtime directory)")
    shown.add_argument("--json", action="store_true", help="print events as JSON, one per line")
    shown.add_argument(
        "--log-level", type=log_level, choices=LOG_LEVELS, help="lowest log level to print (default: warning)"
    )
    _add_message_text(shown, None)
    shown.add_argument("--check", action="store_true", help="validate the configuration and exit")


def _add_members(commands: Any) -> None:
    members = _command(
        commands,
        "members",
        handlers.members,
        "list the members of a running agent's pools",
        "Warnings below the table name missing hosts, and members that were lost before this node started.\n"
        "With --state dead or all, those members are rows too.",
        statuses=CLIENT | {FAILED: "no member matches, or the command failed"},
    )
    _add_target(members)
    _add_json(members, "print one JSON object per member")
    members.add_argument(
        "--state",
        metavar="STATES",
        help="alive, suspect, dead, left or all (default: alive,suspect,dead; with --json or --app: alive,suspect)",
    )
    members.add_argument("--name", metavar="REGEX", help="only members whose names match")
    watch = _command(
        commands, "watch", _lazily(".watch"), "show members and events live", "In a pipe, it prints one line per event."
    )
    _add_target(watch)
    _add_json(watch, "print events as JSON, one per line")
    _add_message_text(watch, "always")
    watch.add_argument("--all", action="store_true", help="with --json: also print snapshots, pings and statistics")
    dashboard = _command(
        commands,
        "dashboard",
        handlers.dashboard,
        "print the URL of a running agent's dashboard",
        "The URL contains the read token. Unless the agent has --read-token-file, each start changes it.",
    )
    _add_target(dashboard, pool=False)
    _add_json(dashboard, "print a JSON object with url and token")
    metrics = _command(
        commands,
        "metrics",
        handlers.metrics,
        "print metrics in the Prometheus text format",
        "With --app, it prints those of all workers on this host.",
    )
    _add_target(metrics, pool=False)


def _add_map(commands: Any) -> None:
    more = (
        "The pool must have the setting map_size. Reading values and changing entries require the\n"
        "control socket or the token. With --app, they require only the pool's key, if it has one.\n"
        "  gossip map --set flags/dark on --ttl 2h\n"
        "  gossip map --dump --file map.json; gossip map --load map.json"
    )
    shown = _command(commands, "map", _lazily(".entries"), "show, change, save or load the shared map", more)
    shown.add_argument(
        "prefix",
        metavar="PREFIX",
        nargs="?",
        help="only keys that begin with this; with --set, the value (default, or -: standard input)",
    )
    shown.add_argument(
        "--limit", type=int, metavar="N", help="list at most N entries (default: 1000; with --json, all)"
    )
    action = shown.add_mutually_exclusive_group()
    action.add_argument("--get", metavar="KEY", help="print one whole value; in a pipe, its exact bytes")
    action.add_argument("--set", metavar="KEY", help="write a shared entry: --set KEY VALUE")
    action.add_argument("--delete", metavar="KEY", help="delete a shared entry")
    action.add_argument("--dump", action="store_true", help="print all shared entries as JSON, or fail")
    action.add_argument("--load", metavar="FILE", help="write the entries of --dump or --json; - is standard input")
    shown.add_argument("--member", metavar="NAME", help="with --get: print this member's own entry")
    shown.add_argument(
        "--file",
        metavar="FILE",
        help="with --set: read the value from it; with --dump: replace it if the dump succeeds",
    )
    shown.add_argument(
        "--partial", action="store_true", default=None, help="with --load: accept a dump that lacks its last entries"
    )
    shown.add_argument("--ttl", metavar="DURATION", help="with --set: the time to live, such as 90s, 5min or 2h")
    _add_target(shown)
    _add_json(shown, "print one JSON object per entry, with its whole value")


def _add_messages(commands: Any) -> None:
    send = _command(commands, "send", handlers.send, "send a message to one member")
    send.add_argument("to", metavar="NAME", help="the member")
    _add_message(send)
    send.add_argument("--reliable", action="store_true", help="send over TCP and wait until it has arrived")
    broadcast = _command(commands, "broadcast", handlers.broadcast, "send a message to every member")
    _add_message(broadcast)
    ping = _command(commands, "ping", handlers.ping, "ping a member")
    ping.add_argument("to", metavar="NAME", help="the member")
    explain = _command(commands, "explain", handlers.explain, "explain why a member is alive, suspect or dead")
    explain.add_argument("to", metavar="NAME", help="the member; dead members are remembered for a while")
    forget = _command(commands, "forget", handlers.forget, "make all members stop reconnecting to a dead member")
    forget.add_argument(
        "to", metavar="NAME", nargs="?", help="the member, or the IP address of a host; those that respond stay"
    )
    forget.add_argument(
        "--accept-loss",
        action="store_true",
        help="let a start do without the absent hosts for which it waits, and without their last writes",
    )
    join = _command(commands, "join", handlers.join, "make the agent join a cluster")
    join.add_argument("seeds", metavar="ADDR", nargs="+", help="members of the pool to join")
    meta = _command(commands, "meta", handlers.meta, "announce new metadata")
    meta.add_argument("meta", metavar="TEXT", help="at most 512 bytes")
    leave = _command(commands, "leave", handlers.leave, "make the agent leave the cluster and exit")
    for command in (send, broadcast, ping, explain, forget, join, meta, leave):
        _add_target(command, pool=command is not leave)
        _add_json(command)


def _add_requests(commands: Any) -> None:
    topics = _command(
        commands,
        "topics",
        _lazily(".topics"),
        "show how the topics of all members are doing",
        "The agent asks each member now. The figures cover the last minute, and troubled topics come first.\n"
        "A member that does not answer is shown as unknown.",
    )
    _add_target(topics)
    _add_json(topics, "print one JSON object per row")
    request = _command(
        commands,
        "request",
        _lazily(".request"),
        "call a topic of a member, and print the reply",
        "It requires the control socket or the token. In a pipe, it prints the exact bytes of the reply.",
        REQUEST,
    )
    request.add_argument("to", metavar="MEMBER", help="the member's name or address")
    request.add_argument("topic", metavar="TOPIC", help="a topic that the member serves")
    _add_request_arguments(request)

    call = _command(
        commands,
        "call",
        _lazily(".call"),
        "call a server of a topic, or all of its servers",
        "It requires the control socket or the token. Without --all, it waits for a server, and prints the\n"
        "reply as gossip request does.",
        CALL,
    )
    call.add_argument("topic", metavar="TOPIC", help="the topic")
    servers = call.add_mutually_exclusive_group()
    servers.add_argument("--key", metavar="KEY", help="call the owner of this key (default: any server)")
    servers.add_argument("--all", action="store_true", help="call every server, and print its name before its reply")
    _add_request_arguments(call)


def _add_request_arguments(command: Any) -> None:
    command.add_argument(
        "message",
        metavar="DATA",
        nargs="?",
        help="up to 1 MiB, or - for standard input (default: standard input, unless it is a terminal)",
    )
    command.add_argument(
        "--header", action="append", default=[], metavar="NAME=VALUE", help="a header for the handler; can be repeated"
    )
    command.add_argument("--timeout", type=seconds, metavar="SECONDS", help="time limit, at most 300 (default: 10)")
    _add_target(command)
    _add_json(command)


def _add_publications(commands: Any) -> None:
    publish = _command(
        commands,
        "publish",
        _lazily(".publish"),
        "publish data to the subscribers of a subject",
        "It requires the control socket or the token. Success means that the agent has accepted the\n"
        "publication, even if nobody subscribes. Put -- before a subject or data that begins with a dash.",
    )
    publish.add_argument("subject", metavar="SUBJECT", help="1 to 255 bytes of UTF-8; no character is special")
    publish.add_argument("message", metavar="DATA", nargs="?", help="up to 1 MiB (default, or -: standard input)")
    publish.add_argument(
        "--header", action="append", default=[], metavar="NAME=VALUE", help="a header for subscribers; can be repeated"
    )
    publish.add_argument("--lines", action="store_true", help="publish each line of standard input as it arrives")
    publish.add_argument("--timeout", type=seconds, metavar="SECONDS", help="time limit, at most 300 (default: 10)")
    _add_target(publish)
    _add_json(publish)

    subscribe = _command(
        commands,
        "subscribe",
        _lazily(".subscribe"),
        "print the publications of a subject as they arrive",
        "It requires the control socket or the token. It says on standard error when the subscription is in\n"
        "effect, and then prints one line for each publication. If it may have missed some, it prints\n"
        '"publications lost" and continues. Put -- before a subject that begins with a dash.',
        CLIENT | {DONE: "the reader has closed the pipe"},
    )
    subscribe.add_argument("subject", metavar="SUBJECT", help="up to 255 bytes of UTF-8; no character is special")
    subscribe.add_argument(
        "--prefix", action="store_true", help='all subjects that begin with SUBJECT; "" matches every subject'
    )
    _add_target(subscribe)
    _add_json(subscribe, "print one JSON object per line, with the exact data")


def _add_doctor(commands: Any) -> None:
    doctor = _command(
        commands,
        "doctor",
        _lazily(".doctor"),
        "diagnose the connection to a node",
        "The checks run in the agent or, with --as, in a temporary node that joins no cluster.\n"
        "They work with any memberlist node and change nothing.",
        CLIENT | {DONE: "it found no problem", FAILED: "it found a problem, or the command failed"},
    )
    doctor.example = "gossip doctor --app shop web2:7946"
    doctor.add_argument("to", metavar="ADDR", help="the name of a member, or an address")
    doctor.add_argument("--timeout", type=seconds, metavar="SECONDS", help="time per address, at most 15 (default: 5)")
    _add_target(doctor)
    _add_json(doctor)
    alone = doctor.add_argument_group("without an agent")
    alone.add_argument(
        "--as", dest="alone", metavar="ID[,KEY=VALUE...]", help="pool of the temporary node, as for gossip agent --pool"
    )
    alone.add_argument("--key-file", metavar="FILE", help="keys in base64, one per line, the primary key first")


def _add_keys(commands: Any) -> None:
    keys = commands.add_parser(
        "keys",
        help="list and change the keys of an agent or of workers",
        description="rotate changes the key of the whole cluster; install, use and remove change one agent.\n"
        "Agents and workers save each change in their key files. See key-rotation.md in the manual.",
        epilog="options and exit statuses: see gossip keys ACTION --help",
        formatter_class=_Formatter,
    )
    actions = keys.add_subparsers(title="actions", metavar="ACTION", required=True, parser_class=Parser)
    generate = _command(
        actions,
        "generate",
        handlers.generate,
        "print a new key, for a key file",
        "If the output is a file, other users lose their access to it first.",
        LOCAL,
    )
    generate.add_argument("--bits", type=int, choices=(128, 192, 256), default=256, help="key size (default: 256)")
    rotate = _command(
        actions,
        "rotate",
        handlers.rotate,
        "give the whole cluster a new key",
        "The new key is sent, encrypted with the old one. If that may have leaked, or a key file is\n"
        "read-only, see key-rotation.md in the manual first.\n"
        "The command names the members and hosts that it leaves behind.",
        CLIENT | {FAILED: "a member blocks the rotation, or the command failed"},
    )
    rotate.add_argument(
        "file", metavar="FILE", nargs="?", help="file with the key, or - for standard input (default: generate a key)"
    )
    rotate.add_argument("--timeout", type=seconds, metavar="SECONDS", help="time limit (default: 60)")
    rotate.add_argument(
        "--until",
        type=str.lower,
        choices=[step.value for step in Step],
        default="require",
        help="stop after this step (default: require, the last one)",
    )
    rotate.add_argument(
        "--without-crashed", action="store_true", help="skip only the dead members whose crash was proved"
    )
    rotate.add_argument(
        "--without-lost", action="store_true", help="skip all dead members; they need the new key to rejoin"
    )
    rotate.add_argument(
        "--never-send",
        action="store_true",
        help="after a leak: do not send the new key; every member must already have it",
    )
    rotate.add_argument("--shut-out", action="store_true", help="with --never-send: exclude members that lack the key")
    _add_target(rotate)
    _add_json(rotate)
    listed = _command(actions, "list", handlers.keys, "list the keys by fingerprint")
    install = _command(actions, "install", handlers.keys, "add a key for decryption; a first key also encrypts")
    install.add_argument("file", metavar="FILE", help="file with the key in base64, or - for standard input")
    use = _command(actions, "use", handlers.keys, "encrypt with an installed key")
    remove = _command(actions, "remove", handlers.keys, "remove a key other than the primary key")
    for action, name in ((listed, "list"), (install, "install"), (use, "use"), (remove, "remove")):
        action.set_defaults(action=name)
        if name in ("use", "remove"):
            action.add_argument(
                "fingerprint", metavar="FINGERPRINT", help="from gossip keys list; the first 4 characters are enough"
            )
        _add_target(action)
        _add_json(action)
    _allow_app(rotate, "rotate")
    for action in (listed, install):
        _allow_app(action, "keys", "use no agent, but this application's GOSSIP_KEY_FILE, which its next workers read")


def _add_demo(commands: Any) -> None:
    demo = _command(
        commands,
        "demo",
        _lazily(".demo"),
        "run a demo cluster on this machine",
        "Nodes join, serve requests, slow down, crash and leave.",
        NODE | {DONE: "the demo has ended", FAILED: "the demo could not start, or has failed", USAGE: "invalid option"},
    )
    demo.add_argument(
        "--nodes", type=int, choices=range(2, 13), default=5, metavar="N", help="2 to 12 nodes (default: 5)"
    )
    demo.add_argument("--port", type=int, default=0, help="port of the dashboard (default: a free port)")
    demo.add_argument("--once", action="store_true", help="run once without pauses and exit")
    _add_json(demo, "print events as JSON, one per line")


def _add_help(commands: Any) -> None:
    completion = _command(
        commands,
        "completion",
        _lazily(".completion"),
        "print a shell completion script",
        "bash:  source <(gossip completion bash)     in ~/.bashrc\n"
        "zsh:   source <(gossip completion zsh)      in ~/.zshrc, after compinit\n"
        "fish:  gossip completion fish | source      in ~/.config/fish/config.fish",
        LOCAL,
    )
    completion.add_argument("shell", choices=("bash", "zsh", "fish"), help="the shell")
    _command(
        commands,
        "man",
        _lazily(".manual"),
        "show the manual page",
        "When redirected, it prints the source: gossip man > ~/.local/share/man/man1/gossip.1",
        LOCAL,
    )


def _add_app(commands: Any) -> None:
    for name in ("members", "topics", "metrics", "map", "publish", "subscribe", "call", "doctor", "forget"):
        _allow_app(commands.choices[name], name)


def _allow_app(command: Any, name: str, help: str = JOINS_APP) -> None:
    command.set_defaults(command=name)
    command.add_argument("--app", metavar="NAME", help=help)


def _add_target(command: Any, pool: bool = True) -> None:
    command.add_argument(
        "--agent",
        metavar="WHERE",
        help="ADDR:PORT or control socket (default: GOSSIP_AGENT, or the agent on this machine)",
    )
    command.add_argument(
        "--token-file", metavar="FILE", help="the agent's token (default: GOSSIP_TOKEN_FILE or GOSSIP_TOKEN)"
    )
    if pool:
        command.add_argument("--pool", type=int, metavar="ID", help="the pool, if the agent has several")


def _add_json(command: Any, help: str = "print the result as JSON") -> None:
    command.add_argument("--json", action="store_true", help=help)


def _add_message_text(command: Any, default: str | None) -> None:
    command.add_argument(
        "--message-text",
        type=str.lower,
        choices=MESSAGE_TEXT,
        default=default,
        help=f"when to print each message's start; auto: on a terminal and with --json (default: {default or 'auto'})",
    )


def _add_message(command: Any) -> None:
    command.add_argument("message", metavar="TEXT", nargs="?", help="the message (default, or -: standard input)")
