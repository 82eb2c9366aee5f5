//! The JSON of the agent and the commands. It is ASCII, keeps the order of its fields, and may have lone surrogates.

use std::borrow::Cow;
use std::{fmt, io};

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::ser::Formatter;
use serde_json::value::RawValue;

use super::text::Text;

struct Ascii;

impl Formatter for Ascii {
    fn write_string_fragment<W: ?Sized + io::Write>(&mut self, out: &mut W, text: &str) -> io::Result<()> {
        if text.is_ascii() && !text.contains('\x7f') {
            return out.write_all(text.as_bytes());
        }
        text.encode_utf16().try_for_each(|unit| match u8::try_from(unit) {
            Ok(byte @ ..0x7f) => out.write_all(&[byte]),
            _ => write!(out, "\\u{unit:04x}"),
        })
    }
}

/// Appends a value and a line feed.
pub(crate) fn write_line(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    let mut serializer = serde_json::Serializer::with_formatter(&mut *out, Ascii);
    value.serialize(&mut serializer).expect("all keys of maps are text or numbers");
    out.push(b'\n');
}

pub(crate) fn to_line(value: &(impl Serialize + ?Sized)) -> Vec<u8> {
    let mut line = Vec::new();
    write_line(&mut line, value);
    line
}

pub(crate) fn to_text(value: &(impl Serialize + ?Sized)) -> String {
    let mut line = to_line(value);
    line.pop();
    String::from_utf8(line).expect("JSON is UTF-8")
}

fn to_raw(value: &(impl Serialize + ?Sized)) -> Box<RawValue> {
    RawValue::from_string(to_text(value)).expect("serde_json reads what it writes")
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if let Some(text) = self.as_str() {
            return out.serialize_str(text);
        }
        let mut json = String::new();
        for chunk in self.0.utf8_chunks() {
            let quoted = to_text(chunk.valid());
            json += &quoted[1..quoted.len() - 1];
            json.extend(chunk.invalid().iter().map(|byte| format!("\\udc{byte:02x}")));
        }
        RawValue::from_string(format!("\"{json}\"")).map_err(serde::ser::Error::custom)?.serialize(out)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_bytes(TextVisitor)
    }
}

/// serde_json gives a lone surrogate as its three bytes in WTF-8.
struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("text")
    }

    fn visit_bytes<E>(self, mut rest: &[u8]) -> Result<Text, E> {
        if !rest.contains(&0xed) {
            return Ok(rest.into());
        }
        let mut bytes = Vec::with_capacity(rest.len());
        loop {
            let (byte, after) = match rest {
                [0xed, high @ (0xb2 | 0xb3), low, after @ ..] => (high << 6 | low & 0x3f, after),
                [byte, after @ ..] => (*byte, after),
                [] => return Ok(Text(bytes)),
            };
            bytes.push(byte);
            rest = after;
        }
    }
}

/// An object whose fields depend on its kind or its release, such as an event. A command passes on those that it doesn't
/// know. `serde_json::Value` can't serve here, because it refuses lone surrogates.
#[derive(Debug, Clone, Default)]
pub(crate) struct Object(Vec<(Cow<'static, str>, Box<RawValue>)>);

impl Object {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    pub(crate) fn parse(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }

    /// Adds a field at the end, or replaces its value.
    pub(crate) fn set(&mut self, name: &'static str, value: &(impl Serialize + ?Sized)) {
        self.put(name.into(), to_raw(value));
    }

    fn put(&mut self, name: Cow<'static, str>, value: Box<RawValue>) {
        match self.0.iter_mut().rfind(|(known, _)| *known == name) {
            Some((_, old)) => *old = value,
            None => self.0.push((name, value)),
        }
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl Serialize) -> Self {
        self.set(name, &value);
        self
    }

    /// Leaves the field out if there is no value.
    pub(crate) fn with_some(self, name: &'static str, value: Option<impl Serialize>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Adds all fields of another object.
    pub(crate) fn and(mut self, more: Self) -> Self {
        for (name, value) in more.0 {
            self.put(name, value);
        }
        self
    }

    /// The names, and the values as JSON.
    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, value.get()))
    }

    /// The value as JSON. If a name is repeated, the last value counts.
    pub(crate) fn raw(&self, name: &str) -> Option<&str> {
        self.0.iter().rfind(|(known, _)| known == name).map(|(_, value)| value.get())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.raw(name).is_some()
    }

    /// Whether the field exists, and isn't null.
    pub(crate) fn has_value(&self, name: &str) -> bool {
        self.raw(name).is_some_and(|json| json != "null")
    }

    /// `None` if the field is missing, or has another type.
    pub(crate) fn get<'a, T: Deserialize<'a>>(&'a self, name: &str) -> Option<T> {
        serde_json::from_str(self.raw(name)?).ok()
    }

    pub(crate) fn is_true(&self, name: &str) -> bool {
        self.raw(name) == Some("true")
    }

    /// A field as people read it: text without its quotes, and other values as JSON. It is empty if there is no value.
    pub(crate) fn shown(&self, name: &str) -> String {
        match (self.get::<Text>(name), self.raw(name)) {
            (Some(text), _) => text.to_string(),
            (None, None | Some("null")) => String::new(),
            (None, Some(json)) => json.to_owned(),
        }
    }
}

/// The order of the fields doesn't matter.
impl PartialEq for Object {
    fn eq(&self, other: &Self) -> bool {
        self.0.len() == other.0.len() && self.fields().all(|(name, value)| other.raw(name) == Some(value))
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&to_text(self))
    }
}

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = map.next_entry::<Text, _>()? {
            let name = String::from_utf8(name.0).unwrap_or_else(|error| Text(error.into_bytes()).to_string());
            fields.push((name.into(), value));
        }
        Ok(Object(fields))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_not_utf8_survives_as_ascii() {
        let name = Text(b"Zo\xc3\xab\xff\x7f\"\xed\x9f\xbf\xf0\x9f\x98\x80".to_vec());
        let json = Object::new().with("name", &name).to_string();

        assert_eq!(json, r#"{"name":"Zo\u00eb\udcff\u007f\"\ud7ff\ud83d\ude00"}"#);
        assert_eq!(Object::parse(json.as_bytes()).unwrap().get("name"), Some(name));
    }

    #[test]
    fn unknown_fields_keep_their_place() {
        let mut object = Object::parse(br#"{"z":[1,{"y":"\udcff"}],"text":"a","b":1.50}"#).unwrap();
        object.set("text", "");

        assert_eq!(object.to_string(), r#"{"z":[1,{"y":"\udcff"}],"text":"","b":1.50}"#);
    }
}
