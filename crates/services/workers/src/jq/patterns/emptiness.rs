//! Finds the counted repetitions whose matches only jq can tell.
//!
//! After a round that matches nothing, the library goes on counting. Oniguruma leaves the loop, unless it has compiled
//! the group into few instructions. That shows only if a round with text can follow the empty one to some effect.

/// When a part of a pattern matches nothing, from harmless to harmful.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PatternEmptiness {
    Never,
    /// After it has tried all else, as `a*`.
    LastChoice,
    /// The same, but only in some places, as `a|\b`.
    Conditional,
    /// Before it tries some text, as `a*?` and `a?|b`.
    EarlyChoice,
}

impl PatternEmptiness {
    pub(super) fn followed_by(self, next: Self) -> Self {
        match self.min(next) {
            Self::Never => Self::Never,
            _ => self.max(next),
        }
    }

    pub(super) fn or(self, alternative: Self) -> Self {
        match self {
            Self::Never => alternative,
            _ => Self::EarlyChoice,
        }
    }

    pub(super) fn atomic(self) -> Self {
        match self {
            Self::Never => Self::Never,
            _ => Self::Conditional,
        }
    }

    /// `manner` is the `?` or `+` after the counts, if any. `None` if the two ways of counting may differ.
    pub(super) fn repeated(self, least: usize, most: Option<usize>, manner: &str) -> Option<Self> {
        let all = match (self, least, manner) {
            (Self::EarlyChoice, ..) if most.unwrap_or(least) > 1 => return None,
            (Self::Conditional, 2.., _) => return None,
            (_, 0, "?") => Self::EarlyChoice,
            (_, 0, _) => self.max(Self::LastChoice),
            _ => self,
        };
        Some(if manner == "+" { all.atomic() } else { all })
    }
}
