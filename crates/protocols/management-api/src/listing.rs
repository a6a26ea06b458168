//! The parameters of every list: `name`, `use_regex`, `sort`, `sort_reverse`, `page`, `page_size` and `columns`.

use std::cmp::Ordering;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use regex::bytes::{Regex, RegexBuilder};
use serde_json::{Map, Value};

use crate::call::{ManagementCall, mistyped};
use crate::reply::{ApiResult, ManagementError, json_text};

/// A list is in memory as a whole.
const ITEMS_MAX: usize = 100_000;
const LISTED_BYTES_MAX: usize = 32 << 20;
const PAGE_SIZE_DEFAULT: usize = 100;
const PAGE_SIZE_MAX: usize = 500;
const PATTERN_BYTES_MAX: usize = 1024;
const COMPILED_BYTES_MAX: usize = 64 << 10;
const COLUMNS_BYTES_MAX: usize = 2048;

/// The size of what one request has listed. An item's arguments can be large.
#[derive(Default)]
pub(crate) struct ListedBytes(AtomicUsize);

impl ListedBytes {
    pub(crate) fn add(&self, bytes: usize) -> ApiResult<()> {
        match self.0.fetch_add(bytes, Relaxed) + bytes <= LISTED_BYTES_MAX {
            true => Ok(()),
            false => Err(too_long(&format!("{} MiB", LISTED_BYTES_MAX >> 20))),
        }
    }

    pub(crate) fn reset(&self) {
        self.0.store(0, Relaxed);
    }
}

fn too_long(limit: &str) -> ManagementError {
    ManagementError::invalid(format!(
        "the list has more than {limit}; ask for one vhost or one object, or use `strand`"
    ))
}

pub(crate) fn check_length(items: usize) -> ApiResult<()> {
    match items <= ITEMS_MAX {
        true => Ok(()),
        false => Err(too_long(&format!("{ITEMS_MAX} items"))),
    }
}

/// As in RabbitMQ, `name` ignores case, and may match anywhere.
pub(crate) fn name_filter(call: &ManagementCall) -> ApiResult<Option<Regex>> {
    let Some(name) = call.parameter("name") else {
        return Ok(None);
    };
    if name.len() > PATTERN_BYTES_MAX {
        return Err(mistyped(
            "name",
            &format!("at most {PATTERN_BYTES_MAX} bytes"),
        ));
    }
    let pattern = match call.is_set("use_regex")? {
        true => name.to_owned(),
        false => regex::escape(name),
    };
    let mut builder = RegexBuilder::new(&pattern);
    let built = builder
        .unicode(false)
        .case_insensitive(true)
        .size_limit(COMPILED_BYTES_MAX)
        .build();
    built.map(Some).map_err(|error| {
        mistyped(
            "name",
            &format!("a pattern that can be matched in linear time: {error}"),
        )
    })
}

/// Filters, sorts and pages a list.
pub(crate) fn answer(call: &ManagementCall, items: &[Value]) -> ApiResult {
    let filter = name_filter(call)?;
    let is_named = |item: &&Value| {
        filter
            .as_ref()
            .is_none_or(|it| it.is_match(item["name"].as_str().unwrap_or_default().as_bytes()))
    };
    let named: Vec<_> = items.iter().filter(is_named).collect();
    answer_filtered(call, items.len(), named.len(), &|at| named[at].clone())
}

/// Sorts and pages the `filtered` of `total` items, which `show` makes one at a time.
pub(crate) fn answer_filtered(
    call: &ManagementCall,
    total: usize,
    filtered: usize,
    show: &dyn Fn(usize) -> Value,
) -> ApiResult {
    let mut order: Vec<_> = (0..filtered).collect();
    if let Some(path) = call.parameter("sort") {
        let pointer = format!("/{}", path.replace('.', "/"));
        let keys: Vec<_> = (0..filtered)
            .map(|at| show(at).pointer(&pointer).cloned().unwrap_or_default())
            .collect();
        order.sort_by(|one, other| compare(&keys[*one], &keys[*other]));
    }
    if call.is_set("sort_reverse")? {
        order.reverse();
    }
    let columns = columns(call)?;
    let joined = |chosen: &[usize]| {
        chosen
            .iter()
            .map(|at| narrowed(show(*at), &columns).to_string())
            .collect::<Vec<_>>()
            .join(",")
    };
    let Some((page, size)) = page(call)? else {
        return Ok(json_text(format!("[{}]", joined(&order))));
    };
    let Some(chosen) = order
        .chunks(size)
        .nth(page - 1)
        .or((page == 1).then_some(&[]))
    else {
        let reason = format!("Page out of range, page: {page} page size: {size}, len: {filtered}");
        return Err(ManagementError {
            error: "page_out_of_range",
            ..ManagementError::invalid(reason)
        });
    };
    let (pages, count, items) = (filtered.div_ceil(size), chosen.len(), joined(chosen));
    Ok(json_text(format!(
        r#"{{"total_count":{total},"filtered_count":{filtered},"item_count":{count},"page":{page},"page_size":{size},"page_count":{pages},"items":[{items}]}}"#
    )))
}

/// The page's number and size, if one is asked for.
pub(crate) fn page(call: &ManagementCall) -> ApiResult<Option<(usize, usize)>> {
    let Some(page) = number(call, "page", usize::MAX)? else {
        return Ok(None);
    };
    let size = number(call, "page_size", PAGE_SIZE_MAX)?;
    Ok(Some((page, size.unwrap_or(PAGE_SIZE_DEFAULT))))
}

/// Paths such as `message_stats.publish`; none for all.
pub(crate) fn columns(call: &ManagementCall) -> ApiResult<Vec<&str>> {
    match call.parameter("columns") {
        Some(list) if list.len() > COLUMNS_BYTES_MAX => Err(mistyped(
            "columns",
            &format!("at most {COLUMNS_BYTES_MAX} bytes"),
        )),
        list => Ok(list.into_iter().flat_map(|list| list.split(',')).collect()),
    }
}

pub(crate) fn narrowed(item: Value, columns: &[&str]) -> Value {
    let kept = |(key, value): (String, Value)| {
        if columns.contains(&key.as_str()) {
            return Some((key, value));
        }
        let inner: Vec<_> = columns
            .iter()
            .filter_map(|it| it.strip_prefix(&key)?.strip_prefix('.'))
            .collect();
        (!inner.is_empty()).then(|| (key, narrowed(value, &inner)))
    };
    match item {
        Value::Object(fields) if !columns.is_empty() => fields
            .into_iter()
            .filter_map(kept)
            .collect::<Map<_, _>>()
            .into(),
        whole => whole,
    }
}

fn number(call: &ManagementCall, name: &str, max: usize) -> ApiResult<Option<usize>> {
    let read = |text: &str| {
        text.parse()
            .ok()
            .filter(|number| (1..=max).contains(number))
    };
    let given = call
        .parameter(name)
        .map(|text| read(text).ok_or_else(|| mistyped(name, &format!("from 1 to {max}"))));
    given.transpose()
}

fn compare(one: &Value, other: &Value) -> Ordering {
    let [one, other] = [one, other].map(|it| (it.as_str(), it.as_f64(), it.as_bool()));
    one.partial_cmp(&other).unwrap_or(Ordering::Equal)
}
