//! SQL's `LIKE`: `_` stands for one character and `%` for any number.

use std::str::Chars;

use serde::{Deserialize, Serialize};

use crate::route::budget::RouteBudget;

/// Matching costs at most the pattern's length times the text's.
const PATTERN_BYTES_MAX: usize = 1024;

#[derive(Serialize, Deserialize)]
pub(super) struct LikePattern<'a> {
    pattern: &'a [u8],
    escape: Option<char>,
}

#[derive(Clone, Copy, Debug)]
enum LikeToken {
    Exactly(char),
    One,
    Any,
}

impl<'a> LikePattern<'a> {
    /// The character `escape` makes the next one literal.
    pub(super) fn new(pattern: &'a [u8], escape: Option<&[u8]>) -> Result<Self, String> {
        if pattern.len() > PATTERN_BYTES_MAX {
            let bytes = pattern.len();
            return Err(format!(
                "a LIKE pattern has {bytes} bytes; use at most {PATTERN_BYTES_MAX}"
            ));
        }
        let escape = escape.map(|text| String::from_utf8_lossy(text).parse::<char>());
        let escape = escape
            .transpose()
            .map_err(|_| "an escape must be one character")?;
        Ok(Self { pattern, escape })
    }

    pub(super) fn matches(&self, text: &[u8], budget: &RouteBudget<'_>) -> bool {
        budget.spend(text.len() / 4);
        let text = String::from_utf8_lossy(text);
        let pattern = String::from_utf8_lossy(self.pattern);
        let (mut tokens, mut characters) = (pattern.chars(), text.chars());
        // Only the latest `%` needs to take more: it can take whatever an earlier one could.
        let mut after_any = None;
        while budget.spend(1) {
            let token = self.next_token(&mut tokens);
            if let Some(LikeToken::Any) = token {
                after_any = Some((tokens.clone(), characters.clone()));
                continue;
            }
            match (token, characters.next()) {
                (None, None) => return true,
                (Some(_), None) => return false,
                (Some(LikeToken::One), Some(_)) => {}
                (Some(LikeToken::Exactly(wanted)), Some(found)) if wanted == found => {}
                _ => {
                    let Some((tokens_left, characters_left)) = &mut after_any else {
                        return false;
                    };
                    characters_left.next();
                    (tokens, characters) = (tokens_left.clone(), characters_left.clone());
                }
            }
        }
        false
    }

    fn next_token(&self, pattern: &mut Chars<'_>) -> Option<LikeToken> {
        let character = pattern.next()?;
        Some(match character {
            _ if Some(character) == self.escape => {
                LikeToken::Exactly(pattern.next().unwrap_or(character))
            }
            '_' => LikeToken::One,
            '%' => LikeToken::Any,
            _ => LikeToken::Exactly(character),
        })
    }
}
