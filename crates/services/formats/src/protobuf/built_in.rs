//! The files that serializers import without a reference, besides `google/protobuf/`: their names, numbers and types.

pub(super) fn text(name: &str) -> Option<String> {
    let (package, body) = match name.strip_suffix(".proto")? {
        "confluent/meta" => ("confluent", meta()),
        "confluent/type/decimal" | "confluent/types/decimal" => (
            "confluent.type",
            message("Decimal", "bytes value, uint32 precision, int32 scale"),
        ),
        "confluent/type/variant" | "confluent/types/variant" => (
            "confluent.type",
            message("Variant", "bytes metadata, bytes value"),
        ),
        other => (
            "google.type",
            google_type(other.strip_prefix("google/type/")?)?,
        ),
    };
    Some(format!("syntax = \"proto3\"; package {package}; {body}"))
}

fn meta() -> String {
    let targets = [
        ("File", "file"),
        ("Message", "message"),
        ("Field", "field"),
        ("Enum", "enum"),
        ("EnumValue", "enum_value"),
    ];
    let extensions = targets.map(|(target, name)| {
        format!("extend google.protobuf.{target}Options {{ Meta {name}_meta = 1088; }}")
    });
    import("descriptor")
        + &message(
            "Meta",
            "string doc, map<string,string> params, repeated string tags, repeated Rule rules",
        )
        + &message("Rule", "string name, string doc, string expr, string sql")
        + &extensions.concat()
}

fn google_type(name: &str) -> Option<String> {
    Some(match name {
        "calendar_period" => enumeration(
            "CalendarPeriod",
            "CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR",
        ),
        "color" => {
            import("wrappers")
                + &message(
                    "Color",
                    "float red, float green, float blue, google.protobuf.FloatValue alpha",
                )
        }
        "date" => message("Date", "int32 year, int32 month, int32 day"),
        "datetime" => {
            let time = numbered(
                "int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos",
                1,
            );
            let offset = numbered("google.protobuf.Duration utc_offset, TimeZone time_zone", 8);
            import("duration")
                + &format!("message DateTime {{ {time} oneof time_offset {{ {offset} }} }}")
                + &message("TimeZone", "string id, string version")
        }
        "dayofweek" => enumeration(
            "DayOfWeek",
            "DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY",
        ),
        "decimal" => message("Decimal", "string value"),
        "expr" => message(
            "Expr",
            "string expression, string title, string description, string location",
        ),
        "fraction" => message("Fraction", "int64 numerator, int64 denominator"),
        "interval" => {
            import("timestamp")
                + &message(
                    "Interval",
                    "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time",
                )
        }
        "latlng" => message("LatLng", "double latitude, double longitude"),
        "localized_text" => message("LocalizedText", "string text, string language_code"),
        "money" => message("Money", "string currency_code, int64 units, int32 nanos"),
        "month" => enumeration(
            "Month",
            "MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER",
        ),
        "phone_number" => {
            let (short, kind) = (
                message("ShortCode", "string region_code, string number"),
                numbered("string e164_number, ShortCode short_code", 1),
            );
            format!(
                "message PhoneNumber {{ {short} oneof kind {{ {kind} }} string extension = 3; }}"
            )
        }
        "postal_address" => message(
            "PostalAddress",
            "int32 revision, string region_code, string language_code, string postal_code, string sorting_code, \
             string administrative_area, string locality, string sublocality, repeated string address_lines, \
             repeated string recipients, string organization",
        ),
        "quaternion" => message("Quaternion", "double x, double y, double z, double w"),
        "timeofday" => message(
            "TimeOfDay",
            "int32 hours, int32 minutes, int32 seconds, int32 nanos",
        ),
        _ => return None,
    })
}

fn import(name: &str) -> String {
    format!("import \"google/protobuf/{name}.proto\";")
}

fn message(name: &str, fields: &str) -> String {
    format!("message {name} {{ {} }}", numbered(fields, 1))
}

fn enumeration(name: &str, symbols: &str) -> String {
    format!("enum {name} {{ {} }}", numbered(symbols, 0))
}

fn numbered(items: &str, first: u32) -> String {
    (first..)
        .zip(items.split(", "))
        .map(|(number, item)| format!("{item} = {number};"))
        .collect()
}
