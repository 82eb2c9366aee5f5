//! Enums whose variants have stable names.

/// Declares an enum, whose variants are in the order of their numbers, and the name of each.
macro_rules! named {
    ($(#[$about:meta])* pub enum $type:ident {
        $($(#[$doc:meta])* $variant:ident $(= $number:literal)? => $name:literal,)+
    }) => {
        $(#[$about])*
        pub enum $type {
            $($(#[$doc])* $variant $(= $number)?,)+
        }

        impl $type {
            /// All variants, in order.
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$variant),+];

            /// Its stable name.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The variant with that name.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|one| one.name() == name)
            }
        }
    };
}

pub(crate) use named;
