//! The options of `gossip agent`.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};

use super::settings::ReadAccess;
use super::values::LOG_LEVELS;
use crate::base::text::Text;
use crate::output::events::MessageText;

const NODE: &str = "the node";
const POOLS: &str = "pools";
const ACCESS: &str = "access and output";

#[derive(Debug, Clone, Args)]
pub(crate) struct AgentOptions {
    /// configuration file (TOML); see examples/agent.toml
    #[arg(long, value_name = "FILE", help_heading = NODE)]
    pub(super) config: Option<Text>,
    /// be a worker of this application, with the defaults of connect
    #[arg(long, value_name = "NAME", help_heading = NODE)]
    pub(super) app: Option<Text>,
    /// node name, unique in each pool (default: the host name)
    #[arg(long, help_heading = NODE)]
    pub(super) name: Option<Text>,
    /// address for TCP and UDP (default: all addresses, 7946)
    #[arg(long, value_name = "ADDR:PORT", help_heading = NODE)]
    pub(super) bind: Option<Text>,
    /// address at which other members reach this node, behind NAT
    #[arg(long, value_name = "ADDR:PORT", help_heading = NODE)]
    pub(super) advertise: Option<Text>,
    /// any other node setting; see reference/advanced-settings.md in the manual
    #[arg(long, value_name = "KEY=VALUE", help_heading = NODE)]
    pub(super) set: Vec<Text>,

    /// add a pool (default: 1); KEY is preset (lan, wan, local), seed, key_file or any pool setting
    #[arg(long, value_name = "ID[,KEY=VALUE...]", help_heading = POOLS)]
    pub(super) pool: Vec<Text>,
    /// node to join in all pools, with retries; can be repeated
    #[arg(long, value_name = "ADDR", help_heading = POOLS)]
    pub(super) seed: Vec<Text>,
    /// metadata in all pools, at most 512 bytes; overrides --pool
    #[arg(long, value_name = "TEXT", help_heading = POOLS)]
    pub(super) meta: Option<Text>,
    /// keys of all pools in base64, one per line, the primary key first; overrides --pool
    #[arg(long, value_name = "FILE", help_heading = POOLS)]
    pub(super) key_file: Option<Text>,
    /// let pools without a key talk to any host
    #[arg(long, help_heading = POOLS)]
    pub(super) allow_unencrypted: bool,

    /// who may read the dashboard on the gossip port (default: token; see gossip dashboard)
    #[arg(long, value_name = "WHO", ignore_case = true, value_parser = words::<ReadAccess>(), help_heading = ACCESS)]
    pub(super) http: Option<Text>,
    /// also serve HTTP on this port; with --app, it keeps the URL the same
    #[arg(long, value_name = "PORT", help_heading = ACCESS)]
    pub(super) http_port: Option<Text>,
    /// token that allows reading and commands over HTTP
    #[arg(long, value_name = "FILE", help_heading = ACCESS)]
    pub(super) token_file: Option<Text>,
    /// token that allows only reading over HTTP (default: a random one)
    #[arg(long, value_name = "FILE", help_heading = ACCESS)]
    pub(super) read_token_file: Option<Text>,
    /// how long an agent that finds no other node waits until it is ready (default: 30s); overrides --pool
    #[arg(long, value_name = "DURATION", help_heading = ACCESS)]
    pub(super) ready_timeout: Option<Text>,
    /// control socket, or off (default: in the runtime directory)
    #[arg(long, value_name = "PATH", help_heading = ACCESS)]
    pub(super) control: Option<Text>,
    /// print events as JSON, one per line
    #[arg(long, help_heading = ACCESS)]
    pub(super) json: bool,
    /// lowest log level to print (default: warning)
    #[arg(long, value_name = "LEVEL", ignore_case = true, value_parser = log_levels(), help_heading = ACCESS)]
    pub(super) log_level: Option<Text>,
    /// when to print each message's start; auto: on a terminal and with --json (default: auto)
    #[arg(long, value_name = "WHEN", ignore_case = true, value_parser = words::<MessageText>(), help_heading = ACCESS)]
    pub(super) message_text: Option<Text>,
    /// validate the configuration and exit
    #[arg(long, help_heading = ACCESS)]
    pub(crate) check: bool,
}

/// The option stays text, so that it takes the same way as the variable and the file's setting.
fn words<T: ValueEnum + 'static>() -> impl TypedValueParser<Value = Text> {
    as_text(T::value_variants().iter().filter_map(T::to_possible_value))
}

fn log_levels() -> impl TypedValueParser<Value = Text> {
    // C and Rust call that level `warn`.
    as_text(LOG_LEVELS.map(|name| PossibleValue::new(name).aliases((name == "warning").then_some("warn"))))
}

fn as_text(words: impl IntoIterator<Item = PossibleValue>) -> impl TypedValueParser<Value = Text> {
    PossibleValuesParser::new(words).map(|word| Text::from(word.as_str()))
}
