//! The commands and their options. A doc comment here is a line of the help, and `before_help` continues a description.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};

use crate::base::text::Text;
use crate::config::options::AgentOptions;
use crate::config::values::seconds_in;
use crate::output::events::MessageText;

const EVENTS_AS_JSON: &str = "print events as JSON, one per line";
const WITHOUT_AGENT: &str = "without an agent";
const KEYS_OF_APP: &str = "use no agent, but this application's GOSSIP_KEY_FILE, which its next workers read";

#[derive(Subcommand)]
pub(super) enum Command {
    /// run a node
    #[command(before_help = "Options override the environment, which overrides the configuration file.\n\
        On SIGTERM or SIGINT the agent leaves the cluster; a signal after `leaving` stops it immediately.\n\
        On SIGHUP it reloads keys and metadata, and joins new seeds.")]
    Agent(Box<AgentOptions>),
    /// run a demo cluster on this machine
    #[command(before_help = "Nodes join, serve requests, slow down, crash and leave.")]
    Demo(Demo),

    /// list the members of a running agent's pools
    #[command(
        before_help = "Warnings below the table name missing hosts, and members that were lost before this node started.\n\
        With --state dead or all, those members are rows too."
    )]
    #[command(mut_arg("json", |json| json.help("print one JSON object per member")))]
    Members(Members),
    /// show members and events live
    #[command(before_help = "In a pipe, it prints one line per event.")]
    #[command(mut_arg("json", |json| json.help(EVENTS_AS_JSON)))]
    Watch(Watch),
    /// print the URL of a running agent's dashboard
    #[command(
        before_help = "The URL contains the read token. Unless the agent has --read-token-file, each start changes it."
    )]
    #[command(mut_arg("json", |json| json.help("print a JSON object with url and token")))]
    Dashboard(OfAgent),
    /// show how the topics of all members are doing
    #[command(
        before_help = "The agent asks each member now. The figures cover the last minute, and troubled topics come first.\n\
        A member that does not answer is shown as unknown."
    )]
    #[command(mut_arg("json", |json| json.help("print one JSON object per row")))]
    Topics(OfPoolOrApp),
    /// print metrics in the Prometheus text format
    #[command(before_help = "With --app, it prints those of all workers on this host.")]
    Metrics(Metrics),
    /// ping a member
    Ping(OfMember),
    /// explain why a member is alive, suspect or dead
    #[command(mut_arg("to", |to| to.help("the member; dead members are remembered for a while")))]
    Explain(OfMember),
    /// diagnose the connection to a node
    #[command(
        before_help = "The checks run in the agent or, with --as, in a temporary node that joins no cluster.\n\
        They work with any memberlist node and change nothing."
    )]
    Doctor(Doctor),

    /// send a message to one member
    Send(Send),
    /// send a message to every member
    Broadcast(Broadcast),
    /// call a topic of a member, and print the reply
    #[command(
        before_help = "It requires the control socket or the token. In a pipe, it prints the exact bytes of the reply."
    )]
    Request(Request),
    /// call a server of a topic, or all of its servers
    #[command(
        before_help = "It requires the control socket or the token. Without --all, it waits for a server, and prints the\n\
        reply as gossip request does."
    )]
    Call(Call),
    /// publish data to the subscribers of a subject
    #[command(
        before_help = "It requires the control socket or the token. Success means that the agent has accepted the\n\
        publication, even if nobody subscribes. Put -- before a subject or data that begins with a dash."
    )]
    Publish(Publish),
    /// print the publications of a subject as they arrive
    #[command(
        before_help = "It requires the control socket or the token. It says on standard error when the subscription is in\n\
        effect, and then prints one line for each publication. If it may have missed some, it prints\n\
        \"publications lost\" and continues. Put -- before a subject that begins with a dash."
    )]
    #[command(mut_arg("json", |json| json.help("print one JSON object per line, with the exact data")))]
    Subscribe(Subscribe),
    /// show, change, save or load the shared map
    #[command(
        before_help = "The pool must have the setting map_size. Reading values and changing entries require the\n\
        control socket or the token. With --app, they require only the pool's key, if it has one.\n  \
        gossip map --set flags/dark on --ttl 2h\n  \
        gossip map --dump --file map.json; gossip map --load map.json"
    )]
    #[command(mut_arg("json", |json| json.help("print one JSON object per entry, with its whole value")))]
    Map(Box<Map>),

    /// make the agent join a cluster
    Join(Join),
    /// make the agent leave the cluster and exit
    Leave(OfAgent),
    /// announce new metadata
    Meta(Meta),
    /// make all members stop reconnecting to a dead member
    Forget(Forget),
    /// list and change the keys of an agent or of workers
    #[command(subcommand, subcommand_value_name = "ACTION", subcommand_help_heading = "actions")]
    #[command(
        before_help = "rotate changes the key of the whole cluster; install, use and remove change one agent.\n\
        Agents and workers save each change in their key files.\n\
        See operations/key-rotation.md in the manual."
    )]
    Keys(Keys),
    /// print a shell completion script
    #[command(before_help = "bash:  source <(gossip completion bash)     in ~/.bashrc\n\
        zsh:   source <(gossip completion zsh)      in ~/.zshrc, after compinit\n\
        fish:  gossip completion fish | source      in ~/.config/fish/config.fish")]
    Completion {
        /// the shell
        #[arg(value_parser = ["bash", "zsh", "fish"])]
        shell: String,
    },
    /// show the manual page
    #[command(
        before_help = "When redirected, it prints the source: gossip man > ~/.local/share/man/man1/gossip.1"
    )]
    Man,
}

#[derive(Subcommand)]
pub(super) enum Keys {
    /// print a new key, for a key file
    #[command(before_help = "If the output is a file, other users lose their access to it first.")]
    Generate {
        /// key size (default: 256)
        #[arg(long, value_parser = PossibleValuesParser::new(["128", "192", "256"]).try_map(|bits| bits.parse::<usize>()))]
        bits: Option<usize>,
    },
    /// give the whole cluster a new key
    #[command(
        before_help = "The new key is sent, encrypted with the old one. If that may have leaked, or a key file is\n\
        read-only, see operations/key-rotation.md in the manual first.\n\
        The command names the members and hosts that it leaves behind."
    )]
    Rotate(Rotate),
    /// list the keys by fingerprint
    #[command(mut_arg("app", |app| app.help(KEYS_OF_APP)))]
    List(OfPoolOrApp),
    /// add a key for decryption; a first key also encrypts
    #[command(mut_arg("app", |app| app.help(KEYS_OF_APP)))]
    Install {
        /// file with the key in base64, or - for standard input
        file: Text,
        #[command(flatten)]
        common: OfPoolOrApp,
    },
    /// encrypt with an installed key
    Use(OfKey),
    /// remove a key other than the primary key
    Remove(OfKey),
}

#[derive(Args)]
pub(super) struct Target {
    /// ADDR:PORT or control socket (default: GOSSIP_AGENT, or the agent on this machine)
    #[arg(long, value_name = "WHERE")]
    pub(super) agent: Option<Text>,
    /// the agent's token (default: GOSSIP_TOKEN_FILE or GOSSIP_TOKEN)
    #[arg(long, value_name = "FILE")]
    pub(super) token_file: Option<Text>,
}

#[derive(Args)]
pub(super) struct App {
    /// use no agent, but join the workers of this application, with their variables
    #[arg(id = "app", long = "app", value_name = "NAME")]
    pub(super) name: Option<Text>,
}

#[derive(Args)]
pub(super) struct OfAgent {
    #[command(flatten)]
    pub(super) target: Target,
    /// print the result as JSON
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Args)]
pub(super) struct OfPool {
    #[command(flatten)]
    pub(super) target: Target,
    /// the pool, if the agent has several
    #[arg(long, value_name = "ID")]
    pub(super) pool: Option<i64>,
    /// print the result as JSON
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Args)]
pub(super) struct OfPoolOrApp {
    #[command(flatten)]
    pub(super) of: OfPool,
    #[command(flatten)]
    pub(super) app: App,
}

#[derive(Args)]
pub(super) struct OfMember {
    /// the member
    #[arg(value_name = "NAME")]
    pub(super) to: Text,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct OfKey {
    /// from gossip keys list; the first 4 characters are enough
    pub(super) fingerprint: Text,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct Demo {
    /// 2 to 12 nodes (default: 5)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=12))]
    pub(super) nodes: Option<u8>,
    /// port of the dashboard (default: a free port)
    #[arg(long)]
    pub(super) port: Option<String>,
    /// run once without pauses and exit
    #[arg(long)]
    pub(super) once: bool,
    #[arg(long, help = EVENTS_AS_JSON)]
    pub(super) json: bool,
}

#[derive(Args)]
pub(super) struct Members {
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
    /// alive, suspect, dead, left or all (default: alive,suspect,dead; with --json or --app: alive,suspect)
    #[arg(long, value_name = "STATES")]
    pub(super) state: Option<String>,
    /// only members whose names match
    #[arg(long, value_name = "REGEX")]
    pub(super) name: Option<String>,
}

#[derive(Args)]
pub(super) struct Watch {
    #[command(flatten)]
    pub(super) of: OfPool,
    /// when to print each message's start; auto: on a terminal and with --json (default: always)
    #[arg(long, value_name = "WHEN", ignore_case = true)]
    pub(super) message_text: Option<MessageText>,
    /// with --json: also print snapshots, pings and statistics
    #[arg(long)]
    pub(super) all: bool,
}

#[derive(Args)]
pub(super) struct Metrics {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    pub(super) app: App,
}

#[derive(Args)]
pub(super) struct Doctor {
    /// the name of a member, or an address
    #[arg(value_name = "ADDR")]
    pub(super) to: Text,
    /// time per address, at most 15 (default: 5)
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(super) timeout: Option<f64>,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
    /// pool of the temporary node, as for gossip agent --pool
    #[arg(long = "as", value_name = "ID[,KEY=VALUE...]", help_heading = WITHOUT_AGENT)]
    pub(super) alone: Option<Text>,
    /// keys in base64, one per line, the primary key first
    #[arg(long, value_name = "FILE", help_heading = WITHOUT_AGENT)]
    pub(super) key_file: Option<Text>,
}

#[derive(Args)]
pub(super) struct Send {
    /// the member
    #[arg(value_name = "NAME")]
    pub(super) to: Text,
    #[command(flatten)]
    pub(super) message: Broadcast,
    /// send over TCP and wait until it has arrived
    #[arg(long)]
    pub(super) reliable: bool,
}

#[derive(Args)]
pub(super) struct Broadcast {
    /// the message (default, or -: standard input)
    pub(super) text: Option<Text>,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct Request {
    /// the member's name or address
    #[arg(value_name = "MEMBER")]
    pub(super) to: Text,
    /// a topic that the member serves
    pub(super) topic: Text,
    #[command(flatten)]
    pub(super) body: RequestBody,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct Call {
    /// the topic
    pub(super) topic: Text,
    /// call the owner of this key (default: any server)
    #[arg(long, conflicts_with = "all")]
    pub(super) key: Option<Text>,
    /// call every server, and print its name before its reply
    #[arg(long)]
    pub(super) all: bool,
    #[command(flatten)]
    pub(super) body: RequestBody,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

#[derive(Args)]
pub(super) struct RequestBody {
    /// up to 1 MiB, or - for standard input (default: standard input, unless it is a terminal)
    pub(super) data: Option<Text>,
    /// a header for the handler; can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(super) header: Vec<Text>,
    /// time limit, at most 300 (default: 10)
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(super) timeout: Option<f64>,
}

#[derive(Args)]
pub(super) struct Publish {
    /// 1 to 255 bytes of UTF-8; no character is special
    pub(super) subject: Text,
    /// up to 1 MiB (default, or -: standard input)
    pub(super) data: Option<Text>,
    /// a header for subscribers; can be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(super) header: Vec<Text>,
    /// publish each line of standard input as it arrives
    #[arg(long)]
    pub(super) lines: bool,
    /// time limit, at most 300 (default: 10)
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(super) timeout: Option<f64>,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

#[derive(Args)]
pub(super) struct Subscribe {
    /// up to 255 bytes of UTF-8; no character is special
    pub(super) subject: Text,
    /// all subjects that begin with SUBJECT; "" matches every subject
    #[arg(long)]
    pub(super) prefix: bool,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

#[derive(Args)]
pub(super) struct Map {
    /// only keys that begin with this; with --set, the value (default, or -: standard input)
    pub(super) prefix: Option<Text>,
    /// list at most N entries (default: 1000; with --json, all)
    #[arg(long, value_name = "N")]
    pub(super) limit: Option<i128>,
    /// print one whole value; in a pipe, its exact bytes
    #[arg(long, value_name = "KEY", group = "action")]
    pub(super) get: Option<Text>,
    /// write a shared entry: --set KEY VALUE
    #[arg(long, value_name = "KEY", group = "action")]
    pub(super) set: Option<Text>,
    /// delete a shared entry
    #[arg(long, value_name = "KEY", group = "action")]
    pub(super) delete: Option<Text>,
    /// print all shared entries as JSON, or fail
    #[arg(long, group = "action")]
    pub(super) dump: bool,
    /// write the entries of --dump or --json; - is standard input
    #[arg(long, value_name = "FILE", group = "action")]
    pub(super) load: Option<Text>,
    /// with --get: print this member's own entry
    #[arg(long, value_name = "NAME")]
    pub(super) member: Option<Text>,
    /// with --set: read the value from it; with --dump: replace it if the dump succeeds
    #[arg(long)]
    pub(super) file: Option<Text>,
    /// with --load: accept a dump that is empty, or lacks its last entries
    #[arg(long)]
    pub(super) partial: bool,
    /// with --set: the time to live, such as 90s, 5min or 2h
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true)]
    pub(super) ttl: Option<String>,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

#[derive(Args)]
pub(super) struct Join {
    /// members of the pool to join
    #[arg(value_name = "ADDR", required = true)]
    pub(super) seeds: Vec<String>,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct Meta {
    /// at most 512 bytes
    pub(super) text: Text,
    #[command(flatten)]
    pub(super) of: OfPool,
}

#[derive(Args)]
pub(super) struct Forget {
    /// the member, or the IP address of a host; those that respond stay
    #[arg(value_name = "NAME")]
    pub(super) to: Option<Text>,
    /// let a start do without the absent hosts for which it waits, and without their last writes
    #[arg(long)]
    pub(super) accept_loss: bool,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

#[derive(Args)]
pub(super) struct Rotate {
    /// file with the key, or - for standard input (default: generate a key)
    pub(super) file: Option<Text>,
    /// time limit (default: 60)
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    pub(super) timeout: Option<f64>,
    /// stop after this step (default: require, the last one)
    #[arg(long, value_name = "STEP", ignore_case = true, value_parser = ["accept", "speak", "require"])]
    pub(super) until: Option<String>,
    /// skip only the dead members whose crash was proved
    #[arg(long)]
    pub(super) without_crashed: bool,
    /// skip all dead members; they need the new key to rejoin
    #[arg(long)]
    pub(super) without_lost: bool,
    /// after a leak: do not send the new key; every member must already have it
    #[arg(long)]
    pub(super) never_send: bool,
    /// with --never-send: exclude members that lack the key
    #[arg(long)]
    pub(super) shut_out: bool,
    #[command(flatten)]
    pub(super) common: OfPoolOrApp,
}

/// The command checks the range.
fn seconds(text: &str) -> Result<f64, &'static str> {
    seconds_in(text).ok_or("must be seconds, or a duration such as 500ms")
}
