//! The style sheet, the script and the icon. Each has its checksum in its address, so browsers keep it for good.

use std::sync::LazyLock;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

const STYLE_TEXT: &str = include_str!("assets/console.css");
const SCRIPT_TEXT: &str = concat!(
    "\"use strict\";\n{\n",
    include_str!("assets/console.js"),
    "}\n{\n",
    include_str!("assets/live.js"),
    "}\n"
);
const ICON_TEXT: &str = include_str!("assets/strand.svg");

pub(crate) static STYLE: LazyLock<StaticAsset> =
    LazyLock::new(|| StaticAsset::new("console.css", "text/css; charset=utf-8", STYLE_TEXT));
pub(crate) static SCRIPT: LazyLock<StaticAsset> =
    LazyLock::new(|| StaticAsset::new("console.js", "text/javascript; charset=utf-8", SCRIPT_TEXT));
pub(crate) static ICON: LazyLock<StaticAsset> =
    LazyLock::new(|| StaticAsset::new("strand.svg", "image/svg+xml", ICON_TEXT));

/// A file that is built into the binary.
pub(crate) struct StaticAsset {
    pub(crate) address: String,
    name: &'static str,
    media_type: &'static str,
    text: &'static str,
}

impl StaticAsset {
    fn new(name: &'static str, media_type: &'static str, text: &'static str) -> Self {
        let address = format!("/assets/{:08x}/{name}", crc32fast::hash(text.as_bytes()));
        Self {
            address,
            name,
            media_type,
            text,
        }
    }
}

/// The asset at a path. During an upgrade a page may name another version's checksum; it gets this version, uncached.
pub(crate) fn serve(path: &str) -> Option<Response> {
    let name = match path {
        "/favicon.ico" => ICON.name,
        _ => path.strip_prefix("/assets/")?.split_once('/')?.1,
    };
    let asset = [&*STYLE, &*SCRIPT, &*ICON]
        .into_iter()
        .find(|asset| asset.name == name)?;
    let caching = match asset.address == path {
        true => "public, max-age=31536000, immutable",
        false => "no-store",
    };
    Some(
        (
            [(CONTENT_TYPE, asset.media_type), (CACHE_CONTROL, caching)],
            asset.text,
        )
            .into_response(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The relative luminance (WCAG 2) of a colour of the sheet, in the light (0) or dark (1) theme.
    fn luminance(colour: &str, theme: usize) -> f64 {
        let (_, pair) = STYLE_TEXT
            .split_once(&format!("--{colour}: light-dark("))
            .unwrap();
        let digits = pair.split('#').nth(theme + 1).unwrap();
        let channel = |at: usize| {
            let value = f64::from(u8::from_str_radix(&digits[at..at + 2], 16).unwrap()) / 255.0;
            match value <= 0.04045 {
                true => value / 12.92,
                false => ((value + 0.055) / 1.055).powf(2.4),
            }
        };
        0.2126 * channel(0) + 0.7152 * channel(2) + 0.0722 * channel(4)
    }

    #[test]
    fn text_and_edges_have_enough_contrast_on_every_ground_in_both_themes() {
        let grounds = ["page", "sheet", "sunken", "wash", "warn-wash", "bad-wash"];
        let inks = [
            ("ink", 4.5),
            ("quiet", 4.5),
            ("accent", 4.5),
            ("warn", 4.5),
            ("bad", 4.5),
            ("edge", 3.0),
        ];
        let pairs = inks
            .into_iter()
            .flat_map(|(ink, least)| grounds.map(|ground| (ink, ground, least)));
        for (ink, ground, least) in pairs.chain([("on-accent", "accent", 4.5)]) {
            for theme in 0..2 {
                let (one, other) = (
                    luminance(ink, theme) + 0.05,
                    luminance(ground, theme) + 0.05,
                );
                let contrast = one.max(other) / one.min(other);
                assert!(
                    contrast >= least,
                    "{ink} on {ground} in theme {theme}: {contrast:.2}"
                );
            }
        }
    }

    #[test]
    fn only_the_address_with_the_checksum_is_cached() {
        let caching =
            |path: &str| serve(path).map(|response| response.headers()[CACHE_CONTROL].clone());
        assert!(
            caching(&STYLE.address)
                .unwrap()
                .to_str()
                .unwrap()
                .contains("immutable")
        );
        assert_eq!(caching("/assets/0/console.css").unwrap(), "no-store");
        assert!(caching("/favicon.ico").is_some() && caching("/assets/0/other.css").is_none());
    }
}
