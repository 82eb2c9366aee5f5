//! LZW as in GIF and in Go's `compress/lzw`: least significant bit first, literals of 8 bits, codes of
//! 9 to 12 bits. Input is in memory as a whole, so it takes half the time of a coder for streams.

mod codes;
mod decoder;
mod encoder;
mod measure;
mod repeats;

pub(super) use codes::decoded_max;
pub(super) use decoder::Decoder;
pub(super) use encoder::Encoder;
pub(super) use measure::decoded_len;
pub(super) use repeats::may_shrink;
