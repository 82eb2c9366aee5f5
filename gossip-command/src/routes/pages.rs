//! The files of the dashboard.

use crate::http::messages::Response;

macro_rules! files {
    ($($name:literal)*) => {
        [$(($name, include_bytes!(concat!("../../static/", $name)).as_slice())),*]
    };
}

#[rustfmt::skip]
const FILES: &[(&str, &[u8])] = &files!(
    "address.js" "cluster.js" "dashboard.css" "dashboard.js" "details.js" "events.js" "icon.svg" "index.html" "map.html"
    "map.js" "members.js" "numbers.js" "publications.js" "request.js" "rows.js" "shared.js" "stream.js" "text.js"
    "token.js" "topics.js"
);

pub(super) fn page(path: &str) -> Option<Response> {
    let wanted = match path.strip_prefix('/')? {
        "" => "index.html",
        "index.html" => return None,
        name => name,
    };
    let (name, content) = FILES.iter().find(|(name, _)| *name == wanted)?;
    let content_type = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        _ => "image/svg+xml",
    };
    Some(Response::whole(content_type, *content).with_header("cache-control", "no-cache"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn every_file_of_the_folder_is_served() {
        let entries = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/static")).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        names.sort();

        assert_eq!(names, FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }
}
