//! Tables that fit a terminal. States and addresses are never shortened.

use unicode_segmentation::UnicodeSegmentation;

use super::characters::{Repertoire, width};
use super::stdout::Stdout;
use super::terminal::{self, Style};

const GAP: usize = 2;

/// The steps that make a table narrower: a column and its least width, or 0 to drop it.
#[rustfmt::skip]
const SHRINK: [(&str, usize); 25] = [
    ("meta", 6), ("meta", 0), ("name", 12), ("rtt", 0), ("pool", 0),
    ("value", 40), ("key", 32), ("writer", 12), ("expires", 0), ("bytes", 0), ("written", 0),
    ("key", 24), ("value", 24), ("writer", 0), ("kind", 0), ("key", 16), ("value", 8),
    ("longest", 0), ("note", 24), ("topic", 24), ("member", 24), ("note", 0), ("replied", 0),
    ("topic", 8), ("member", 8),
];

/// These columns are shortened in the middle, because names often differ only at the end.
const NAMES: [&str; 5] = ["name", "key", "writer", "member", "topic"];

pub(crate) struct Row {
    pub(crate) cells: Vec<String>,
    pub(crate) style: Style,
}

struct Column<'a> {
    name: &'a str,
    index: usize,
    full_width: usize,
    width: usize,
}

pub(crate) fn print_table(out: &mut Stdout, head: &[&str], rows: &[Row]) {
    let columns = out.is_terminal.then(|| terminal::size().0);
    for line in painted(head, rows, columns, out.has_colour) {
        out.line(line);
    }
}

/// The lines of [`fit`], in the styles of their rows.
pub(crate) fn painted(head: &[&str], rows: &[Row], columns: Option<usize>, has_colour: bool) -> Vec<String> {
    let styles = [Style::Strong].into_iter().chain(rows.iter().map(|row| row.style));
    let lines = fit(head, rows, Repertoire::of_locale(), columns);
    lines.iter().zip(styles).map(|(line, style)| style.paint(line, has_colour)).collect()
}

/// Aligned lines, the head first. `room` is the terminal's width. Without it, nothing is shortened.
fn fit(head: &[&str], rows: &[Row], repertoire: Repertoire, room: Option<usize>) -> Vec<String> {
    let mut table: Vec<Vec<String>> = vec![head.iter().map(|name| (*name).to_owned()).collect()];
    table.extend(rows.iter().map(|row| row.cells.iter().map(|cell| repertoire.shown(cell)).collect()));
    let measure = |(index, name): (usize, _)| {
        let width = table.iter().map(|cells| width(&cells[index])).max().unwrap_or(0);
        Column { name, index, full_width: width, width }
    };
    let mut columns: Vec<_> = head.iter().copied().enumerate().map(measure).collect();
    if let Some(room) = room {
        shrink(&mut columns, room);
    }
    let line = |cells: &Vec<String>| {
        let mut line = String::new();
        for column in &columns {
            let cell = cut(&cells[column.index], column.width, repertoire, NAMES.contains(&column.name));
            line += &cell;
            line += &" ".repeat(column.width.saturating_sub(width(&cell)) + GAP);
        }
        line.trim_end().to_owned()
    };
    table.iter().map(line).collect()
}

fn total_width(columns: &[Column<'_>]) -> usize {
    columns.iter().map(|column| column.width + GAP).sum::<usize>().saturating_sub(GAP)
}

fn shrink(columns: &mut Vec<Column<'_>>, room: usize) {
    for (name, least) in SHRINK {
        let excess = total_width(columns).saturating_sub(room);
        let Some(at) = columns.iter().position(|column| column.name == name && excess > 0) else { continue };
        if least == 0 {
            columns.remove(at);
        } else {
            let width = &mut columns[at].width;
            *width = (*width).min(width.saturating_sub(excess).max(least));
        }
    }
    // Dropping a column may have freed more than was needed.
    let mut order: Vec<_> = (0..columns.len()).collect();
    order.sort_by_key(|at| columns[*at].name != "value");
    for at in order {
        let spare = room.saturating_sub(total_width(columns));
        columns[at].width = columns[at].full_width.min(columns[at].width + spare);
    }
}

/// Shortens the text to a width, and marks the omission.
pub(crate) fn cut(text: &str, columns: usize, repertoire: Repertoire, keeps_end: bool) -> String {
    if width(text) <= columns {
        return text.to_owned();
    }
    let mark = if repertoire == Repertoire::Unicode { '…' } else { '~' };
    let room = columns.saturating_sub(1);
    let end_room = if keeps_end { room / 3 } else { 0 };
    let start = &text[..fitting_bytes(text.graphemes(true), room - end_room)];
    let end = &text[text.len() - fitting_bytes(text.graphemes(true).rev(), end_room)..];
    format!("{start}{mark}{end}")
}

fn fitting_bytes<'a>(clusters: impl Iterator<Item = &'a str>, room: usize) -> usize {
    let mut used = 0;
    let fits = |cluster: &&str| {
        used += width(cluster);
        used <= room
    };
    clusters.take_while(fits).map(str::len).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Repertoire::{Ascii, Unicode};

    const MEMBERS: [&str; 6] = ["pool", "name", "address", "state", "rtt", "meta"];
    const LONG: &str = "ip-10-0-12-31.eu-west-1.compute.internal";

    fn row(cells: &[&str]) -> Row {
        Row { cells: cells.iter().map(|cell| (*cell).to_owned()).collect(), style: Style::Plain }
    }

    #[test]
    fn the_state_and_the_address_are_always_there() {
        let meta = "role=web zone=eu-west-1a ".repeat(8);
        for columns in [200, 130, 80, 60, 40] {
            for address in ["10.0.0.1:7946", "[2001:db8:1:2:3:4:5:6]:65535"] {
                let rows = [row(&["1", LONG, address, "suspect", "12.34 ms", &meta])];
                let [head, line] = &fit(&MEMBERS, &rows, Ascii, Some(columns))[..] else { panic!() };

                assert!(line.contains("ip-10"), "{line}");
                assert!(line.len() <= columns || (columns == 40 && address.starts_with('[')), "{line}");
                assert_eq!(line.find("suspect"), head.find("state"));
                assert_eq!(line.find(address), head.find("address"));
            }
        }
    }

    #[test]
    fn the_table_of_the_map_gives_the_room_to_the_value() {
        let head = ["key", "kind", "writer", "written", "expires", "bytes", "value"];
        let (written, value) = ("2026-01-01T00:00:00Z", "v".repeat(256));
        for columns in [200, 120, 80] {
            for key in ["flags/dark", &"k".repeat(255)] {
                let rows = [row(&[key, "shared", LONG, written, written, "256", &value])];
                let line = &fit(&head, &rows, Ascii, Some(columns))[1];

                assert!(line.len() <= columns, "{line}");
                assert!([&key[..10], "ip-10", &value[..23]].iter().all(|part| line.contains(part)), "{line}");
                assert_eq!(line.contains(written), columns > 80);
            }
        }
    }

    #[test]
    fn wide_characters_are_aligned_and_never_split() {
        let rows = ["日本語", "abc", "e\u{301}"].map(|name| row(&["1", name, "a", "alive", "", ""]));
        for line in &fit(&MEMBERS, &rows, Unicode, None)[1..] {
            assert_eq!(width(line.strip_suffix("alive").unwrap()), 23);
        }
        assert_eq!(cut(LONG, 12, Unicode, true), "ip-10-0-…nal");
        assert_eq!(cut("日本語", 4, Ascii, false), "日~");
        let family = "👩\u{200d}👩\u{200d}👧";
        assert_eq!(cut(&family.repeat(9), 5, Unicode, false), family.repeat(2) + "…");
    }
}
